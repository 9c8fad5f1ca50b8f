#include "mgmt/moves/mover_link.h"

#include <fmt/format.h>

#include "access/client/guest.h"
#include "access/client/servers.h"
#include "cluster/map/departure_rules.h"
#include "mgmt/system/peers.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

namespace {

constexpr auto link_lost_after = std::chrono::minutes(1);

// It is claimed once, and belongs to the process.
struct MoverInstance {
  uint8_t number = 0;
};

}  // namespace

MoverLink::MoverLink(io::Host& host, member::Options options, io::Wakeup& changed)
    : host_(host),
      self_(options.self),
      leased_at_(host.clock.now()),
      servers_(client::make_servers(host, options.key, options.self)) {
  member::Member::Events events;
  events.map_changed = [this, &changed](const std::vector<map::Change>&) {
    std::erase_if(volumes_, [](const auto& entry) { return entry.second.expired(); });
    for (const auto& [id, volume] : volumes_) volume.lock()->map_changed();
    changed.signal();
  };
  events.make_report = [this] { return make_report(); };
  member_ = member::Member::start(host, std::move(options), std::move(events));
}

// With the open requests of the attachments that lists show.
member::Report MoverLink::make_report() const {
  member::Report report{.fenced_index = map().index, .unreachable = servers_->unreachable()};
  for (const auto& [id, volume] : volumes_) {
    const map::Attachment* const row = map().attachment(id, client());
    if (volume.expired() || row == nullptr || row->device == map::mover_device) continue;
    if (const auto counters = volume.lock()->counters(); counters.in_flight > 0)
      report.requests_waiting.emplace_back(id, counters.oldest_request_ms);
  }
  if (!report.requests_waiting.empty()) report.news.requests = servers_->meters().requests();
  return report;
}

ClientId MoverLink::client() const { return client_of(self_.service.node, self_.service.instance); }

bool MoverLink::is_registered() const {
  return client::shows_process(map(), self_) && map().services.at(self_.service).up;
}

bool MoverLink::is_lost() {
  if (has_lease()) leased_at_ = host_.clock.now();
  return host_.clock.now() - leased_at_ >= link_lost_after;
}

Task<Result<uint64_t>> MoverLink::propose(const map::Command& command) {
  return Task<Result<uint64_t>>::from_callback([&](auto done) { member_->command(command, done); });
}

bool MoverLink::has_attachment(VolumeId volume, uint32_t generation) const {
  const map::Attachment* const row = map().attachment(volume, client());
  return row != nullptr && row->generation == generation && map().volumes.contains(volume);
}

std::shared_ptr<client::Volume> MoverLink::open(VolumeId id) {
  const map::Attachment& row = map().attachments.at({id, client()});
  std::shared_ptr<client::Volume> volume =
      client::Volume::open(host_, *member_, servers_,
                           {.volume = id,
                            .generation = row.generation,
                            .read_only = row.rights == map::Rights::read_only,
                            // The management service has no setting to turn them off.
                            .shortcuts = {.local_reads = false},
                            // The trash was judged when the move was accepted.
                            .writer = client::Writer::incoming_past_trash});
  volume->detaching();
  volumes_.emplace_back(id, volume);
  return volume;
}

MoverLinks::MoverLinks(Core& core, io::Wakeup& changed, uint8_t* instance)
    : core_(core), changed_(changed), instance_(instance) {
  const member::Options& service = core.options.member;
  client_.key = service.key;
  client_.self = service.self;
  client_.self.start_id = core.host.random.number() | 1;
  client_.beacons = service.beacons;
  client_.registration.version = SP_VERSION;
  client_.registration.started_ms = core.host.clock.wall_ms();
  client_.part = wire::MapPart{};
}

Result<MoverLink*> MoverLinks::to(ClusterId cluster) {
  const map::Map& map = core_.map();
  if (!own_) {
    uint8_t& instance = instance_ != nullptr ? *instance_ : core_.shared<MoverInstance>().number;
    if (instance == 0) {
      SP_TRY(instance, core_.options.claim_instance());
    }
    client_.self.service = {ServiceKind::client, core_.options.self.node, instance};
    own_ = std::make_unique<MoverLink>(core_.host, client_, changed_);
  }
  const Error not_yet(
      Code::transient,
      fmt::format("the management service has not connected to '{}' as a client yet",
                  member_name(map, cluster)));
  if (!own_->is_registered()) return not_yet;
  if (cluster == map.cluster.id) return own_.get();
  const auto visit = map.visits.find({own_->client(), cluster});
  if (visit == map.visits.end()) return not_yet;
  if (!guests_.contains(cluster)) {
    SP_TRY(member::Options options, client::guest_options(core_.host, client_, visit->second));
    guests_[cluster] = {visit->second,
                        std::make_unique<MoverLink>(core_.host, std::move(options), changed_)};
  }
  MoverLink* const link = guests_.at(cluster).link.get();
  if (!link->is_registered()) return not_yet;
  return link;
}

// While the old link lives, the beacons refuse a new one as a double.
void MoverLinks::drop_outdated_guests(const std::function<void(ClusterId)>& stop_users) {
  std::erase_if(guests_, [&](const auto& entry) {
    const auto& [cluster, guest] = entry;
    const auto now = core_.map().visits.find({guest.visit.client, cluster});
    // The number may go to another client of this node, which has the same key.
    if (now != core_.map().visits.end() && now->second.number == guest.visit.number &&
        !guest.link->is_lost() &&
        (guest.link->has_lease() ||
         (now->second.trust == guest.visit.trust && now->second.beacons == guest.visit.beacons)))
      return false;
    stop_users(cluster);
    return true;
  });
}

}  // namespace sp::mgmt
