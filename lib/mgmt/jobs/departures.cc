#include "mgmt/jobs/departures.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "access/client/guest.h"
#include "mgmt/jobs/departure_needs.h"
#include "mgmt/system/peers.h"

namespace sp::replicate {

namespace {

constexpr size_t departures_at_once_max = 2;
constexpr auto departures_tick = std::chrono::milliseconds(500);
// A link never accepts a destination that was restored to an older state. A new link does.
constexpr auto link_renewed_after = std::chrono::minutes(1);

bool needs_place(const map::Departure& row) { return row.is_open() && !row.is_in_doubt; }

}  // namespace

Departures::Departures(api::Core& core, member::Options options,
                       std::function<Result<uint8_t>()> claim)
    : core_(core), claim_(std::move(claim)), timer_(core.host.reactor) {
  client_.key = std::move(options.key);
  client_.self = options.self;
  client_.self.service = {ServiceKind::client, options.self.service.node, 0};
  client_.beacons = std::move(options.beacons);
  client_.registration.version = SP_VERSION;
  client_.part = wire::MapPart{};
}

// In a turn of its own, because a link that calls this may be destroyed.
void Departures::map_changed() {
  if (map().departures.empty() && works_.empty() && !own_) return;
  timer_.arm(io::Duration::zero(), [this] { look(); });
}

void Departures::look() {
  const auto is_over = [this](const auto& entry) {
    return !map().departures.contains(entry.first);
  };
  std::erase_if(works_, is_over);
  std::erase_if(gave_way_, is_over);
  std::erase_if(core_.departures, is_over);
  if (!core_.in_place() || map().departures.empty()) {
    works_.clear();
    gave_way_.clear();  // another service may change the copies meanwhile
    for (auto& [id, news] : core_.departures) news.needed.reset();
    guests_.clear();
    own_.reset();
    return;
  }
  note_unknown_needs(core_);
  drop_outdated_guests();
  timer_.arm(departures_tick, [this] { look(); });
  fill_places();
  for (const auto& [id, work] : works_) work->look();
}

// The works go with their link. While the old link lives, the beacons refuse a new one as a double.
void Departures::drop_outdated_guests() {
  const io::Instant time = core_.host.clock.now();
  for (auto& [cluster, guest] : guests_)
    if (guest.link->has_lease()) guest.leased_at = time;
  std::erase_if(guests_, [this, time](const auto& entry) {
    const auto& [cluster, guest] = entry;
    const auto now = map().visits.find({guest.visit.client, cluster});
    // The number may go to another client of this node, which has the same key.
    if (now != map().visits.end() && now->second.number == guest.visit.number &&
        time - guest.leased_at < link_renewed_after &&
        (guest.link->has_lease() ||
         (now->second.trust == guest.visit.trust && now->second.beacons == guest.visit.beacons)))
      return false;
    std::erase_if(works_, [this, to = entry.first](const auto& work) {
      if (map().departures.at(work.first).to != to) return false;
      gave_way_[work.first].progress = work.second->progress();
      return true;
    });
    return true;
  });
}

void Departures::fill_places() {
  const auto start = [this](map::MoveId id) {
    works_[id] = std::make_unique<DepartureWork>(
        core_, id, [this](ClusterId cluster) { return link_to(cluster); },
        std::exchange(gave_way_[id].progress, {}));
  };
  std::vector<std::tuple<uint64_t, uint64_t, map::MoveId>> waiting;
  for (const auto& [id, row] : map().departures) {
    if (works_.contains(id)) continue;
    if (needs_place(row))
      waiting.emplace_back(gave_way_[id].turn, row.begun_index, id);
    else
      start(id);
  }
  size_t copying = 0;
  for (auto at = works_.begin(); at != works_.end();) {
    const bool has_place = needs_place(map().departures.at(at->first));
    if (has_place && !waiting.empty() && at->second->is_stuck()) {
      gave_way_[at->first] = {++turns_, at->second->progress()};
      at = works_.erase(at);
      continue;
    }
    copying += has_place ? 1 : 0;
    ++at;
  }
  std::ranges::sort(waiting);
  for (const auto& [turn, index, id] : waiting) {
    if (copying++ < departures_at_once_max)
      start(id);
    else if (core_.departures[id].waits_for.empty())
      core_.departures[id].waits_for = "other moves come first";
  }
}

Result<std::shared_ptr<MoverLink>> Departures::link_to(ClusterId cluster) {
  if (client_.self.service.instance == 0) {
    SP_TRY(client_.self.service.instance, claim_());
  }
  if (!own_) {
    client_.self.start_id = core_.host.random.number() | 1;
    client_.registration.started_ms = core_.host.clock.wall_ms();
    own_ = std::make_shared<MoverLink>(core_.host, client_, [this] { map_changed(); });
  }
  const Error not_yet(
      Code::transient,
      fmt::format("the management service has not connected to '{}' as a client yet",
                  api::member_name(map(), cluster)));
  if (!own_->is_registered()) return not_yet;
  if (cluster == map().cluster.id) return own_;
  const auto found = map().visits.find({own_->client(), cluster});
  if (found == map().visits.end()) return not_yet;
  const map::Visit& visit = found->second;
  if (!guests_.contains(cluster)) {
    SP_TRY(member::Options options, client::guest_options(core_.host, client_, visit));
    guests_[cluster] = {
        visit,
        std::make_shared<MoverLink>(core_.host, std::move(options), [this] { map_changed(); }),
        core_.host.clock.now()};
  }
  const Guest& guest = guests_.at(cluster);
  if (!guest.link->is_registered()) return not_yet;
  return guest.link;
}

}  // namespace sp::replicate
