#include "mgmt/jobs/expiry.h"

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/lock.h"
#include "cluster/map/target_rules.h"
#include "mgmt/jobs/purger.h"
#include "mgmt/planning/point_rules.h"
#include "mgmt/system/departure_needs.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

constexpr auto look_interval = std::chrono::seconds(1);
constexpr uint32_t deletions_in_flight_max = 8;  // a large lot must not crowd out other changes
constexpr auto look_again = std::chrono::milliseconds(100);  // while more of them are due

bool is_attached(const map::Map& map, VolumeId volume) {
  const auto first = map.attachments.lower_bound({volume, 0});
  return first != map.attachments.end() && first->first.first == volume;
}

// A snapshot that goes with the last volume made of it stays as long as the one it was taken of,
// which may leave it for other disks, or for another snapshot. A recovery point ends by its policy.
bool is_due(const map::Map& map, const map::Lineage& snapshot, int64_t now_s,
            map::LayersInUse& in_use) {
  if (snapshot.delete_at_s != map::with_last_child) return snapshot.delete_at_s <= now_s;
  if (map::is_in_trash(map, snapshot.volume)) return !map::is_needed(map, snapshot.volume);
  return !is_of_point(map, snapshot.volume) &&
         !map::is_needed_by_living(map, snapshot.volume, in_use);
}

// Where the last volume can be had back the snapshot can, too: it comes with that.
map::Command deletion(const map::Map& map, VolumeId snapshot, int64_t now_ms) {
  const map::Seen seen = map::seen_of(map, snapshot);
  return map::PurgeVolumes{{{seen}, {}}, !seen.needed, now_ms, 0};
}

// False if more are due than may be in flight.
bool begin_due_deletions(Job& job) {
  Core& core = job.core();
  const map::Map& map = core.map();
  ExpiryLocks& locks = core.shared<ExpiryLocks>();
  // The clock of this host may show anything.
  const int64_t due_ms = SP_PLANTED_BUG(api_deletes_by_own_clock) ? core.host.clock.wall_ms()
                                                                  : core.member.time().due_ms;
  const int64_t now_s = due_ms / 1000;
  map::LayersInUse in_use;
  std::optional<std::set<VolumeId>> needed_by_moves;
  for (const auto& [id, lineage] : map.lineages) {
    if (!lineage.frozen || lineage.delete_at_s == 0) continue;
    if (!is_due(map, lineage, now_s, in_use) || lineage.cut != 0 || is_attached(map, id)) continue;
    if (map::move_that_needs(map, id) != nullptr || map::is_exported(map, id)) continue;
    if (map::is_in_transit(map, id) || map::departure_of(map, id) != nullptr) continue;
    if (locks.kept.contains(id) || map::is_locked(map, id)) continue;
    if (!needed_by_moves) needed_by_moves = snapshots_needed_by_moves(core);
    if (needed_by_moves->contains(id)) continue;
    if (locks.expiring.size() >= deletions_in_flight_max) return false;
    if (is_held(map, core.index(), id)) continue;
    const int64_t now_ms = std::max<int64_t>(core.member.time().now_ms, 0);
    if (begin_purge(job, locks.expiring, id, deletion(map, id, now_ms)))
      core.host.log.info("snapshot is deleted: its time has come, or nothing stands on it any more",
                         {{"snapshot", shown_name(map, map.volumes.at(id))}});
  }
  return true;
}

Task<Status> expire_snapshots(Job& job) {
  // Requests that have waited for this service to become active may still move a date.
  SP_AWAIT_DONE(job.core().delay(look_interval - look_again));
  while (job.core().active() && !begin_due_deletions(job))
    SP_AWAIT_DONE(job.core().delay(look_again));
  const auto has_date = [](const auto& row) { return row.second.delete_at_s != 0; };
  if (std::none_of(job.map().lineages.begin(), job.map().lineages.end(), has_date)) {
    job.report({});
    SP_AWAIT_DONE(job.core().map_change());
  }
  co_return {};
}

}  // namespace

JobSpec expiry_job() { return {"expiry", expire_snapshots, look_again}; }

}  // namespace sp::mgmt
