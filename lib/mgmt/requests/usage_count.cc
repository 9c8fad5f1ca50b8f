// Counts what is stored, by asking the primary of each disk set.
#include <fmt/format.h>

#include <deque>
#include <optional>
#include <vector>

#include "access/client/servers.h"
#include "cluster/map/striping.h"
#include "cluster/wire/usage_messages.h"
#include "mgmt/planning/usage.h"
#include "platform/base/limits.h"
#include "platform/io/waits.h"

namespace sp::mgmt {

namespace {

constexpr size_t sets_asked_max = 16;  // at a time
constexpr auto pause = std::chrono::milliseconds(30);
constexpr auto reading_pause = std::chrono::milliseconds(3);

class Count final : public UsageCount {
 public:
  Count(io::Host& host, member::Member& member, std::shared_ptr<client::Servers> servers)
      : host_(host), member_(member), servers_(std::move(servers)) {}

  void ask(Done done) override {
    next_.push_back(std::move(done));
    if (!counting_.is_pending()) counting_ = count_while_asked();
  }
  void map_changed() override { servers_->map_changed(member_.map()); }

 private:
  struct Walk {  // through the objects of one set
    SetId set;
    ObjectId after;
    uint32_t modulus = 0;  // of the set, when the walk was last continued
  };
  using Rows = std::vector<wire::Usage>;
  using MaybeReply = std::optional<wire::UsageReply>;  // none: it is malformed

  Task<> count_while_asked() {
    while (!next_.empty()) {
      std::vector<Done> asked = std::exchange(next_, {});
      failing_since_.reset();
      for (const auto& [id, row] : member_.map().sets)
        waiting_.push_back({id, {}, map::modulus_of(member_.map(), id)});
      std::vector<Task<>> walkers;
      for (size_t i = 0; i < sets_asked_max; ++i) walkers.push_back(walk_sets());
      for (Task<>& walker : walkers) co_await walker;
      answers_.add(io::next_turn(host_.reactor),
                   [asked, usage = std::exchange(usage_, {})](Nothing) {
                     for (const Done& done : asked) done(usage);
                   });
    }
  }

  // All sets that fail are waited for together, so the answer comes soon even if half are down.
  Task<> walk_sets() {
    while (!waiting_.empty()) {
      Walk walk = waiting_.front();
      waiting_.pop_front();
      SP_AWAIT_VALUE(const Status status, walk_set(walk));
      if (status.ok()) continue;
      if (!failing_since_) failing_since_ = host_.clock.now();
      if (status.error().code() != Code::refused &&
          host_.clock.now() - *failing_since_ < limits::usage_patience) {
        SP_AWAIT_DONE(io::delay(host_.reactor, pause));
        waiting_.push_front(walk);
        continue;
      }
      usage_.missing = fmt::format("disk set {} of group {}: {}", walk.set.index, walk.set.group,
                                   status.error().message());
      usage_.sets.erase(walk.set);
    }
  }

  Task<Status> walk_set(Walk& walk) {
    // The set may be deleted with its template.
    for (uint32_t waits = 0; member_.map().sets.contains(walk.set);) {
      SP_AWAIT(const MaybeReply reply, ask_primary(walk));
      if (!reply) co_return Error(Code::invalid, "a malformed answer");
      if (reply->status == wire::DataStatus::ok) {
        add_reply(walk.set, *reply);
        if (reply->last) break;
        walk.after = reply->next;
        waits = 0;
        continue;
      }
      // A large set needs many waits for its disk. They are no failure while the walk advances.
      if (reply->text != wire::usage_is_being_read ||
          ++waits * reading_pause >= limits::usage_patience)
        co_return Error(Code::transient, reply->text);
      SP_AWAIT_DONE(io::delay(host_.reactor, reading_pause));
    }
    co_return {};
  }

  Task<Result<MaybeReply>> ask_primary(Walk& walk) {
    const map::Map& map = member_.map();
    // Half of the objects that are still to be counted have gone to another set.
    while (walk.modulus < map::modulus_of(map, walk.set)) {
      const SetId half{walk.set.group, static_cast<uint16_t>(walk.set.index + walk.modulus)};
      walk.modulus *= 2;
      waiting_.push_back({half, walk.after, walk.modulus});
    }
    const auto& row = map.sets.at(walk.set);
    const DiskId disk = row.acting.front();
    const map::Service* const server = map.server_of(disk);
    if (server == nullptr || !map.disk_serves(disk))
      return Error(Code::transient, fmt::format("disk {} is not up", disk));
    wire::Message message;
    message.type = wire::MessageType::ask_usage;
    message.body = wire::encode(wire::AskUsage{walk.set, row.epoch, walk.after});
    // A reply may come after this object is gone, but only from `servers` itself.
    client::Servers* const servers = servers_.get();
    return Task<Result<MaybeReply>>::from_callback([&](auto done) {
      servers->request(
          *server, 0, std::move(message), [servers, done](Result<wire::Message> reply) {
            if (!reply.ok()) return done(reply.error());
            done(wire::decode<wire::UsageReply>(reply->body, servers->reply_protocol()));
          });
    });
  }

  void add_reply(SetId set, const wire::UsageReply& reply) {
    const auto add = [](std::map<VolumeId, uint64_t>& to, const Rows& rows) {
      uint64_t all = 0;
      for (const wire::Usage& row : rows) {
        const uint64_t bytes = uint64_t{row.blocks} * limits::block_bytes;
        to[row.id] += bytes;
        all += bytes;
      }
      return all;
    };
    const uint64_t held = add(usage_.held, reply.held);
    usage_.groups[set.group] += held;
    usage_.sets[set] += held;
    add(usage_.alone, reply.alone);
    add(usage_.coded, reply.coded.layers);
  }

  io::Host& host_;
  member::Member& member_;
  std::shared_ptr<client::Servers> servers_;
  std::vector<Done> next_;  // answered by the next count
  std::deque<Walk> waiting_;
  Usage usage_;
  std::optional<io::Instant> failing_since_;  // of this count
  io::TaskGroup answers_;
  Task<> counting_;
};

}  // namespace

std::unique_ptr<UsageCount> UsageCount::make(io::Host& host, member::Member& member,
                                             std::shared_ptr<client::Servers> servers) {
  return std::make_unique<Count>(host, member, std::move(servers));
}

}  // namespace sp::mgmt
