#include "mgmt/usage.h"

#include <fmt/format.h>

#include <deque>
#include <optional>
#include <vector>

#include "access/client/servers.h"
#include "cluster/map/striping.h"
#include "cluster/wire/usage_messages.h"
#include "platform/base/limits.h"

namespace sp::api {

namespace {

constexpr uint8_t protocol_without_coding = 8;
constexpr size_t sets_asked_max = 16;  // at a time
constexpr auto pause = std::chrono::milliseconds(30);
constexpr auto reading_pause = std::chrono::milliseconds(3);

class Count final : public UsageCount {
 public:
  Count(io::Host& host, member::Member& member, std::shared_ptr<client::Servers> servers)
      : host_(host), member_(member), servers_(std::move(servers)) {}

  void ask(Done done) override {
    next_.push_back(std::move(done));
    if (asked_.empty()) begin();
  }
  void map_changed() override { servers_->map_changed(member_.map()); }

 private:
  struct Walk {  // through the objects of one set
    SetId set;
    ObjectId after;
    uint32_t modulus = 0;  // of the set, when the walk was last continued
    uint32_t waits = 0;    // for the disk, since the walk last advanced
  };
  using Rows = std::vector<wire::Usage>;

  void begin() {
    asked_ = std::exchange(next_, {});
    usage_ = {};
    trouble_since_.reset();
    for (const auto& [id, row] : member_.map().sets)
      waiting_.push_back({id, {}, map::modulus_of(member_.map(), id)});
    open_ = 1;
    for (size_t i = 0; i < sets_asked_max; ++i) next_set();
    host_.reactor.post([this, alive = std::weak_ptr<char>(alive_)] {
      if (alive.lock()) ended();
    });
  }

  void next_set() {
    if (waiting_.empty()) return;
    const Walk walk = waiting_.front();
    waiting_.pop_front();
    ++open_;
    go_on(walk);
  }

  void ended() {
    if (--open_ > 0) return;
    const std::vector<Done> asked = std::exchange(asked_, {});
    const Usage usage = std::exchange(usage_, {});
    if (!next_.empty()) begin();
    for (const Done& done : asked) done(usage);
  }

  void go_on(Walk walk) {
    const map::Map& map = member_.map();
    const auto row = map.sets.find(walk.set);
    if (row == map.sets.end()) return set_done();  // with its template
    // Half of the objects that are still to be counted have gone to another set.
    while (walk.modulus < map::modulus_of(map, walk.set)) {
      const SetId half{walk.set.group, static_cast<uint16_t>(walk.set.index + walk.modulus)};
      walk.modulus *= 2;
      waiting_.push_back({half, walk.after, walk.modulus});
    }
    const DiskId disk = row->second.acting.front();
    const map::Service* const server = map.server_of(disk);
    if (server == nullptr || !map.disk_serves(disk))
      return again(walk, fmt::format("disk {} is not up", disk));
    wire::Message message;
    message.type = wire::MessageType::ask_usage;
    message.body = wire::encode(wire::AskUsage{walk.set, row->second.epoch, walk.after});
    servers_->request(
        *server, 0, std::move(message),
        [this, walk, alive = std::weak_ptr<char>(alive_)](const Result<wire::Message>& reply) {
          if (alive.lock()) answered(walk, reply);
        });
  }

  void answered(Walk walk, const Result<wire::Message>& message) {
    if (!message.ok())
      return again(walk, message.error().message(), message.error().code() == Code::refused);
    auto reply = wire::decode<wire::UsageReply>(message->body, wire::protocol_newest);
    // That of an older server ends before the list of what is coded.
    if (!reply) reply = wire::decode<wire::UsageReply>(message->body, protocol_without_coding);
    if (!reply) return again(walk, "a malformed answer");
    // A large set needs many such waits. They are no trouble while the walk advances.
    if (reply->status != wire::DataStatus::ok && reply->text == wire::usage_is_being_read &&
        ++walk.waits * reading_pause < limits::usage_patience)
      return go_on_after(reading_pause, walk);
    if (reply->status != wire::DataStatus::ok) return again(walk, reply->text);
    const auto add = [](std::map<VolumeId, uint64_t>& to, const Rows& rows) {
      uint64_t all = 0;
      for (const wire::Usage& row : rows) {
        const uint64_t bytes = uint64_t{row.blocks} * limits::block_bytes;
        to[row.id] += bytes;
        all += bytes;
      }
      return all;
    };
    const uint64_t held = add(usage_.held, reply->held);
    usage_.groups[walk.set.group] += held;
    usage_.sets[walk.set] += held;
    add(usage_.alone, reply->alone);
    add(usage_.coded, reply->coded.layers);
    if (reply->last) return set_done();
    walk.after = reply->next;
    walk.waits = 0;
    go_on(walk);
  }

  // All sets in trouble are waited for together: where half of them are down the answer comes soon.
  void again(const Walk& walk, const std::string& why, bool hopeless = false) {
    const io::Instant now = host_.clock.now();
    if (!trouble_since_) trouble_since_ = now;
    if (hopeless || now - *trouble_since_ >= limits::usage_patience) {
      usage_.missing =
          fmt::format("disk set {} of group {}: {}", walk.set.index, walk.set.group, why);
      usage_.sets.erase(walk.set);
      return set_done();
    }
    go_on_after(pause, walk);
  }

  void go_on_after(io::Duration time, const Walk& walk) {
    host_.reactor.later(time, [this, walk, alive = std::weak_ptr<char>(alive_)] {
      if (alive.lock()) go_on(walk);
    });
  }

  void set_done() {
    next_set();
    ended();
  }

  io::Host& host_;
  member::Member& member_;
  std::shared_ptr<client::Servers> servers_;
  std::vector<Done> asked_, next_;  // answered by the count that runs, and by the one after it
  std::deque<Walk> waiting_;
  size_t open_ = 0;  // walks, and one while they are being started
  Usage usage_;
  std::optional<io::Instant> trouble_since_;  // of this count
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace

std::unique_ptr<UsageCount> UsageCount::make(io::Host& host, member::Member& member,
                                             std::shared_ptr<client::Servers> servers) {
  return std::make_unique<Count>(host, member, std::move(servers));
}

}  // namespace sp::api
