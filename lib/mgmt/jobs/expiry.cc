#include "mgmt/jobs/expiry.h"

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls.h"
#include "mgmt/jobs/departure_needs.h"
#include "platform/base/planted.h"

namespace sp::api {

namespace {

constexpr auto look_interval = std::chrono::seconds(1);
constexpr uint32_t deletions_in_flight_max = 8;  // a large lot must not crowd out other changes
constexpr auto look_again = std::chrono::milliseconds(100);  // while more of them are due

bool is_attached(const map::Map& map, VolumeId volume) {
  const auto first = map.attachments.lower_bound({volume, 0});
  return first != map.attachments.end() && first->first.first == volume;
}

// A snapshot that goes with the last volume made of it stays as long as the one it was taken of,
// which may leave it for other disks, or for another snapshot.
bool is_due(const map::Map& map, const map::Lineage& snapshot, int64_t now_s,
            map::LayersInUse& in_use) {
  if (snapshot.delete_at_s != map::with_last_child) return snapshot.delete_at_s <= now_s;
  if (map::is_in_trash(map, snapshot.volume)) return !map::is_needed(map, snapshot.volume);
  return !map::is_needed_by_living(map, snapshot.volume, in_use);
}

// Where the last volume can be had back the snapshot can, too: it comes with that.
map::Command deletion(const map::Map& map, VolumeId snapshot, int64_t now_ms) {
  if (map.cluster.feature_level < map::level_of_premises) return map::DeleteVolume{snapshot};
  const map::Seen seen = map::seen_of(map, snapshot);
  return map::PurgeVolumes{{{seen}, {}}, !seen.needed, now_ms, 0};
}

}  // namespace

Expiry::Expiry(std::shared_ptr<Core> core)
    : core_(std::move(core)), timer_(core_->host.reactor), purger_(core_) {}

// Most maps have no snapshots: then there is nothing to wake up for.
void Expiry::map_changed() {
  if (timer_.armed() || core_->member.map().lineages.empty()) return;
  timer_.arm(look_interval, [this] { look(); });
}

void Expiry::look() {
  const map::Map& map = core_->member.map();
  // The clock of this host may show anything.
  const int64_t due_ms = SP_PLANTED_BUG(api_deletes_by_own_clock) ? core_->host.clock.wall_ms()
                                                                  : core_->member.time().due_ms;
  const int64_t now_s = due_ms / 1000;
  bool any = false, more = false;
  map::LayersInUse in_use;
  std::optional<std::set<VolumeId>> needed_by_moves;
  for (const auto& [id, lineage] : map.lineages) {
    if (!lineage.frozen || lineage.delete_at_s == 0) continue;
    any = true;
    if (!is_due(map, lineage, now_s, in_use) || lineage.cut != 0 || is_attached(map, id)) continue;
    if (map::move_that_needs(map, id) != nullptr || map::is_exported(map, id)) continue;
    if (map::is_in_transit(map, id) || map::departure_of(map, id) != nullptr) continue;
    if (core_->updating.contains(id) || !core_->active()) continue;
    if (!needed_by_moves) needed_by_moves = snapshots_needed_by_moves(*core_);
    if (needed_by_moves->contains(id)) continue;
    if (core_->expiring.size() < deletions_in_flight_max)
      remove(id);
    else
      more = true;
  }
  if (any) timer_.arm(more ? io::Duration(look_again) : look_interval, [this] { look(); });
}

// One that is refused, or whose outcome is not known, is looked at again.
void Expiry::remove(VolumeId snapshot) {
  if (!core_->expiring.insert(snapshot).second) return;
  const map::Map& map = core_->member.map();
  core_->host.log.info("snapshot is deleted: its time has come, or nothing stands on it any more",
                       {{"snapshot", shown_name(map, map.volumes.at(snapshot))}});
  purger_.propose(deletion(map, snapshot, std::max<int64_t>(core_->member.time().now_ms, 0)),
                  [core = core_, snapshot] { core->expiring.erase(snapshot); });
}

}  // namespace sp::api
