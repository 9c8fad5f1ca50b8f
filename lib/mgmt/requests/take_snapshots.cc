#include "mgmt/requests/take_snapshots.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/volume_guards.h"
#include "mgmt/planning/lock_rules.h"
#include "mgmt/planning/object_room.h"
#include "mgmt/planning/snapshot_names.h"

namespace sp::mgmt {

namespace {

// The leading beacon closes a cut much earlier (limits::cut_open_max), unless it is replaced
// meanwhile.
constexpr auto taking_max = std::chrono::seconds(10);
static_assert(taking_max > 2 * limits::cut_open_max);

// The snapshots of a cut that is open, or was closed since; those that are gone again are missing.
std::vector<VolumeId> snapshots_of(const map::Map& map, const map::OpenCut& open) {
  std::vector<VolumeId> ids;
  for (const auto& item : open.items) {
    const auto at = std::find_if(map.volumes.rbegin(), map.volumes.rend(), [&](const auto& row) {
      return row.second.name == item.name && row.second.created_ms == open.created_ms &&
             map::is_snapshot(map, row.first);
    });
    if (at != map.volumes.rend()) ids.push_back(at->first);
  }
  return ids;
}

Error snapshot_not_taken() {
  return {Code::transient,
          "the snapshot was not taken: a disk set of the volume cannot write just now "
          "('sp-status' says which); nothing has changed; try again"};
}

std::set<DiskId> disks_to_check(const Context& context, const map::OpenCut& open) {
  const map::Map& map = context.map();
  std::set<GroupId> groups;
  for (const auto& item : open.items) groups.insert(map.volumes.at(item.volume).group);
  return disks_near_object_limit(map, context.index(), groups);
}

// The check reads all disk sets and reports, which takes longer than a snapshot. So while
// every disk is far from its limit, a series of snapshots shares one check.
struct ObjectsSuffice {
  static constexpr auto valid_for = std::chrono::milliseconds(200);
  static constexpr uint64_t percent_max = 50;
  io::Instant until{INT64_MIN};
};

// Without reports the snapshot is taken: it may be needed most when nodes do not answer.
Task<Status> check_objects(Context& context, map::OpenCut open) {
  io::Instant& suffice_until = context.core().shared<ObjectsSuffice>().until;
  const io::Instant now = context.core().now();
  if (now < suffice_until) co_return {};
  if (disks_near_object_limit(context.map(), context.index()).empty()) {
    suffice_until = now + ObjectsSuffice::valid_for;
    co_return {};
  }
  const std::set<DiskId> disks = disks_to_check(context, open);
  if (disks.empty()) co_return {};
  SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
  if (!reports.ok()) co_return {};
  uint64_t most = 0;
  for (const auto& [disk, percent] :
       objects_percent_after_snapshot(context.map(), context.index(), disk_usage(*reports))) {
    most = std::max(most, percent);
    if (percent <= objects_percent_for_snapshots || !disks.contains(disk)) continue;
    co_return Error(
        Code::no_space,
        fmt::format("the snapshot was not taken: the writes after it could fill disk {} to {} % of "
                    "its objects, and would then stop. Delete snapshots and empty the trash, or "
                    "add disks",
                    disk, percent));
  }
  if (most <= ObjectsSuffice::percent_max) suffice_until = now + ObjectsSuffice::valid_for;
  co_return {};
}

Task<Status> wait_until_taken(Context& context, std::vector<VolumeId> ids) {
  const auto is_open = [&context](VolumeId id) { return map::in_open_cut(context.map(), id); };
  SP_AWAIT(const bool is_closed,
           context.wait([&] { return std::ranges::none_of(ids, is_open); }, taking_max));
  if (!is_closed)
    co_return Error(
        Code::timed_out,
        fmt::format("whether the snapshot was taken is not known after {} s: SnapshotsList "
                    "('sp-snap list') shows it as soon as it was",
                    taking_max.count()));
  for (const VolumeId id : ids)
    if (!map::is_snapshot(context.map(), id)) co_return snapshot_not_taken();
  co_return {};
}

}  // namespace

void add_to_cut(Context& context, map::OpenCut& open, map::OpenCut::Item item) {
  if (item.name.empty()) {
    std::set<std::string> taken;
    for (const auto& other : open.items) taken.insert(other.name);
    const map::Volume& volume = context.map().volumes.at(item.volume);
    item.name = made_name(context.map(), context.volume_names(), volume, open.created_ms, taken);
  }
  map::erase_gates(item.tags);
  ask_for_lock(context.map(), item.tags);
  open.items.push_back(std::move(item));
}

Task<Result<std::vector<VolumeId>>> take_snapshots(Context& context, map::OpenCut open,
                                                   bool needs_objects) {
  // Before anything is agreed: afterwards there would be no way to tell what became of it.
  SP_CO_CHECK(context.check_may_wait());
  if (needs_objects) {
    SP_AWAIT_CHECK(check_objects(context, open));
  }
  SP_AWAIT_CHECK(context.propose(open));
  std::vector<VolumeId> ids = snapshots_of(context.map(), open);
  if (ids.size() != open.items.size()) co_return snapshot_not_taken();
  SP_AWAIT_CHECK(wait_until_taken(context, ids));
  co_return ids;
}

Task<Status> freeze_volume(Context& context, map::FreezeVolume freeze) {
  SP_CO_CHECK(context.check_may_wait());
  SP_AWAIT_CHECK(context.propose(freeze));
  SP_AWAIT_RETURN(wait_until_taken(context, {freeze.volume}));
}

}  // namespace sp::mgmt
