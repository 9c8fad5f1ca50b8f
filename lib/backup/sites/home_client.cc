// The Home of a process that is a client of the cluster.
#include <fmt/format.h>

#include <set>

#include "access/client/servers.h"
#include "backup/sites/home.h"
#include "platform/base/client_id.h"
#include "platform/base/lifetime.h"

namespace sp::sites {

namespace {

// An attachment that lasts so long is told to people, with the program that has it.
constexpr auto shown_after = std::chrono::seconds(1);

class ClientHome final : public Home {
 public:
  ClientHome(io::Host& host, client::StandaloneOptions options, CallApi api, Done ready);

  const map::Map& map() const override { return member_->map(); }
  int64_t now_s() const override {
    const int64_t now_ms = member_->time().now_ms;
    return (now_ms > 0 ? now_ms : clock_.wall_ms()) / 1000;
  }
  void attach(VolumeId volume, map::Rights rights,
              Gives<std::unique_ptr<Attached>> attached) override;
  bool holds(VolumeId volume) const override { return held_.contains(volume); }
  bool holds_any() const override { return !held_.empty(); }

 private:
  class Held;
  struct Wish {
    VolumeId volume = 0;
    map::Rights rights = map::Rights::read_only;
    Gives<std::unique_ptr<Attached>> attached;
    io::Instant deadline;
  };
  using WishPtr = std::shared_ptr<Wish>;
  bool is_registered() const;
  void take_over();
  void map_changed();
  member::Report make_report() const;
  void reassign(const WishPtr& wish);
  void open(const WishPtr& wish, const Status& confirmed);
  void give_back(VolumeId volume, uint32_t generation);

  const io::Clock& clock_;
  client::StandaloneOptions options_;
  ClientId client_;
  uint64_t start_id_;
  std::map<VolumeId, client::Volume*> held_;  // null while it is being attached or given back
  std::shared_ptr<client::Servers> servers_;
  std::unique_ptr<member::Member> member_;
  Done ready_;
  Lifetime life_;
};

class ClientHome::Held final : public Attached {
 public:
  Held(ClientHome& home, const client::VolumeOptions& options)
      : home_(home),
        options_(options),
        volume_(client::Volume::open(home.host(), *home.member_, home.servers_, options)),
        show_(home.host().reactor) {
    home_.held_[options.volume] = volume_.get();
    show_.arm(shown_after, [this] {
      home_.member_->command(map::AttachmentReady{options_.volume, home_.client_,
                                                  options_.generation, home_.options_.device},
                             [](const Result<uint64_t>&) {});
    });
  }
  ~Held() override {
    volume_->detaching();
    home_.give_back(options_.volume, options_.generation);
  }
  client::BlockDevice& device() override { return *volume_; }

 private:
  ClientHome& home_;
  client::VolumeOptions options_;
  std::unique_ptr<client::Volume> volume_;
  io::Timer show_;
};

bool is_open(const Result<uint64_t>& index) {
  if (index.ok()) return false;
  const Code code = index.error().code();
  return code == Code::transient || code == Code::timed_out || code == Code::unreachable;
}

ClientHome::ClientHome(io::Host& host, client::StandaloneOptions options, CallApi api, Done ready)
    : Home(host, std::move(api)),
      clock_(host.clock),
      options_(std::move(options)),
      client_(client_of(options_.node, options_.instance)),
      start_id_(host.random.number() | 1),
      ready_(std::move(ready)) {
  member::Options member;
  member.key = options_.key;
  member.self.cluster = options_.cluster;
  member.self.service = service_of_client(client_);
  member.self.versions = options_.versions;
  member.self.start_id = start_id_;
  member.beacons = options_.beacons;
  member.registration = {.id = member.self.service,
                         .start_id = start_id_,
                         .version = SP_VERSION,
                         .started_ms = host.clock.wall_ms()};
  servers_ = client::make_servers(host, options_.key, member.self, options_.tuning);
  member::Member::Events events;
  events.map_changed = [this](const std::vector<map::Change>&) { map_changed(); };
  events.make_report = [this] { return make_report(); };
  member_ = member::Member::start(host, std::move(member), std::move(events));
  const auto fail = [this](const Error& why) {
    if (const Done tell = std::exchange(ready_, nullptr)) tell(why);
  };
  member_->confirm(1, options_.timeout, life_.guard([fail](const Status& status) {
    if (!status.ok() && status.error().code() == Code::not_authorised) fail(status.error());
  }));
  host.reactor.later(options_.timeout, life_.guard([fail] {
    fail(Error(Code::unreachable, "the beacon of this node does not answer, or has no quorum"));
  }));
}

bool ClientHome::is_registered() const {
  const auto self = map().services.find(service_of_client(client_));
  return self != map().services.end() && self->second.up && self->second.start_id == start_id_;
}

// What a killed process with this number had attached would count as in use while this one lives.
void ClientHome::take_over() {
  for (const auto& [key, row] : map().attachments)
    if (row.client == client_) give_back(row.volume, row.generation);
  host().reactor.post(life_.guard(
      [ready = std::make_shared<Done>(std::exchange(ready_, nullptr))] { (*ready)({}); }));
}

void ClientHome::map_changed() {
  for (const auto& [id, volume] : held_)
    if (volume != nullptr) volume->map_changed();
  if (ready_ && is_registered()) take_over();
  changed();
}

member::Report ClientHome::make_report() const {
  member::Report report;
  report.fenced_index = member_ == nullptr ? 0 : map().index;
  report.unreachable = servers_->unreachable();
  report.news.requests = servers_->meters().requests();
  for (const auto& [id, volume] : held_)
    if (volume != nullptr && volume->counters().in_flight > 0)
      report.requests_waiting.emplace_back(id, volume->counters().oldest_request_ms);
  return report;
}

// A client has one attachment of a volume, so those who want the same one take turns.
void ClientHome::attach(VolumeId volume, map::Rights rights,
                        Gives<std::unique_ptr<Attached>> attached) {
  if (held_.try_emplace(volume).second)
    return reassign(std::make_shared<Wish>(
        Wish{volume, rights, std::move(attached), clock_.now() + options_.timeout}));
  until(
      "a volume that this session reads already", [this, volume] { return !holds(volume); },
      [this, volume, rights, attached = std::move(attached)](const Status& free) {
        free.ok() ? attach(volume, rights, attached) : attached(free.error());
      });
}

void ClientHome::reassign(const WishPtr& wish) {
  const bool writes = wish->rights == map::Rights::read_write;
  map::Reassignment change{.volume = wish->volume};
  (writes ? change.read_write : change.read_only).push_back(client_);
  member_->command(
      map::Reassign{{change}, writes}, life_.guard([this, wish](const Result<uint64_t>& index) {
        if (is_open(index) && clock_.now() < wish->deadline)
          return host().reactor.later(limits::command_retry,
                                      life_.guard([this, wish] { reassign(wish); }));
        if (!index.ok()) return open(wish, index.error());
        member_->confirm(
            *index, options_.timeout,
            life_.guard([this, wish](const Status& confirmed) { open(wish, confirmed); }));
      }));
}

void ClientHome::open(const WishPtr& wish, const Status& confirmed) {
  const map::Attachment* const row = map().attachment(wish->volume, client_);
  if (confirmed.ok() && row != nullptr) {
    const client::VolumeOptions options{.volume = wish->volume,
                                        .generation = row->generation,
                                        .read_only = wish->rights == map::Rights::read_only,
                                        .room_wait = options_.room_wait};
    return wish->attached(std::unique_ptr<Attached>(std::make_unique<Held>(*this, options)));
  }
  give_back(wish->volume, row == nullptr ? 0 : row->generation);
  wish->attached(confirmed.ok() ? Error(Code::closed, "another session has taken the volume")
                                : confirmed.error());
}

void ClientHome::give_back(VolumeId volume, uint32_t generation) {
  held_[volume] = nullptr;
  member_->command(map::AttachmentGone{volume, client_, generation},
                   life_.guard([this, volume, generation](const Result<uint64_t>& index) {
                     if (is_open(index))
                       return host().reactor.later(limits::command_retry,
                                                   life_.guard([this, volume, generation] {
                                                     give_back(volume, generation);
                                                   }));
                     held_.erase(volume);
                     changed();
                   }));
}

}  // namespace

std::unique_ptr<Home> Home::join(io::Host& host, client::StandaloneOptions options, CallApi api,
                                 Done ready) {
  return std::make_unique<ClientHome>(host, std::move(options), std::move(api), std::move(ready));
}

}  // namespace sp::sites
