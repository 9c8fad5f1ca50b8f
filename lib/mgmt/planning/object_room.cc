#include "mgmt/planning/object_room.h"

#include <algorithm>

#include "platform/base/limits.h"

namespace sp::mgmt {

namespace {

// What each disk would hold if the groups had so many objects.
std::map<DiskId, uint64_t> objects_by_disk(const map::Map& map,
                                           const std::map<GroupId, uint64_t>& objects) {
  std::map<GroupId, uint64_t> sets;
  for (const auto& [id, set] : map.sets) sets[id.group]++;
  std::map<DiskId, uint64_t> by_disk;
  for (const auto& [id, set] : map.sets) {
    const auto of_group = objects.find(id.group);
    if (of_group == objects.end()) continue;
    for (const DiskId disk : set.acting) by_disk[disk] += of_group->second / sets[id.group] + 1;
  }
  return by_disk;
}

}  // namespace

std::set<DiskId> disks_near_object_limit(const map::Map& map, const VolumeIndex& index,
                                         const std::set<GroupId>& groups) {
  // A store holds one object for each 12 blocks. A volume may have as many objects again for its
  // holes, and deleted snapshots leave theirs for a while.
  constexpr uint64_t safe_bytes_per_object = uint64_t{48} * limits::block_bytes;
  std::set<DiskId> concerned, near;
  for (const auto& [id, set] : map.sets)
    if (groups.empty() || groups.contains(id.group))
      concerned.insert(set.acting.begin(), set.acting.end());
  for (const auto& [id, objects] : objects_by_disk(map, index.sums().objects)) {
    const auto disk = map.disks.find(id);
    if (concerned.contains(id) && disk != map.disks.end() &&
        objects > disk->second.capacity_bytes / safe_bytes_per_object)
      near.insert(id);
  }
  return near;
}

std::map<DiskId, uint64_t> objects_percent_after_snapshot(const map::Map& map,
                                                          const VolumeIndex& index,
                                                          const DiskUsage& usage) {
  std::map<DiskId, uint64_t> percent;
  for (const auto& [id, live] : objects_by_disk(map, index.sums().volume_objects)) {
    const auto report = usage.find(id);
    if (report == usage.end() || report->second.objects_total == 0) continue;
    // What was never written is not written again.
    const uint64_t used = report->second.objects_used;
    percent[id] = (used + std::min(used, live)) * 100 / report->second.objects_total;
  }
  return percent;
}

}  // namespace sp::mgmt
