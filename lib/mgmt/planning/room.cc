#include "mgmt/planning/room.h"

#include <algorithm>
#include <functional>

#include "platform/base/limits.h"

namespace sp::mgmt {

namespace {

Room room_on(const map::Disk& disk, const DiskUsage& usage, uint64_t percent) {
  Room room;
  room.capacity = disk.capacity_bytes / 100 * percent;
  const auto report = usage.find(disk.id);
  if (report == usage.end()) return {room.capacity, room.capacity};
  const member::DiskReport& now = report->second;
  room.free = room.capacity - std::min(room.capacity, now.blocks_used * limits::block_bytes);
  if (now.objects_used * 100 >= now.objects_total * percent && now.objects_total > 0) room.free = 0;
  return room;
}

// bytes * sets / copies, without overflow.
uint64_t spread(uint64_t bytes, uint64_t sets, uint64_t copies) {
  return bytes / copies * sets + bytes % copies * sets / copies;
}

// `percent_of`: how far a disk may be filled.
Room room_below(const map::Map& map, const map::Template& row, std::string_view placement_group,
                const DiskUsage& usage, const std::function<uint64_t(DiskId)>& percent_of) {
  std::map<DiskId, uint64_t> copies;  // of how many sets a disk holds one
  uint64_t sets = 0;
  for (auto at = map.sets.lower_bound({row.group, 0});
       at != map.sets.end() && at->first.group == row.group; ++at, ++sets) {
    const map::DiskSet& set = at->second;
    for (const DiskId disk : set.target.empty() ? set.acting : set.target) ++copies[disk];
  }
  const auto group = map.placement_groups.find(std::string(placement_group));
  Room least{UINT64_MAX, UINT64_MAX};
  for (const auto& [id, count] : copies) {
    const auto disk = map.disks.find(id);
    if (disk == map.disks.end()) continue;
    if (!placement_group.empty() &&
        (group == map.placement_groups.end() || !group->second.disks.contains(id)))
      continue;
    const Room room = room_on(disk->second, usage, percent_of(id));
    least.capacity = std::min(least.capacity, spread(room.capacity, sets, count));
    least.free = std::min(least.free, spread(room.free, sets, count));
  }
  if (least.free == UINT64_MAX) return {};
  const auto whole = [](uint64_t bytes) {
    return bytes / limits::block_bytes * limits::block_bytes;
  };
  return {whole(least.capacity), whole(least.free)};
}

}  // namespace

DiskUsage disk_usage(const std::vector<member::ServiceReport>& reports) {
  DiskUsage usage;
  for (const auto& service : reports)
    for (const auto& disk : service.report.disks) usage[disk.disk] = disk;
  return usage;
}

Room room_for(const map::Map& map, const map::Template& row, std::string_view placement_group,
              const DiskUsage& usage) {
  return room_below(map, row, placement_group, usage,
                    [](DiskId) { return limits::fill_percent_critical; });
}

uint64_t room_for_incoming(const map::Map& map, const map::Template& row, const DiskUsage& usage,
                           const std::set<DiskId>& with_trash) {
  const auto percent_of = [&with_trash](DiskId disk) {
    return with_trash.contains(disk) ? limits::fill_percent_beside_trash
                                     : limits::fill_percent_incoming;
  };
  return room_below(map, row, "", usage, percent_of).free;
}

}  // namespace sp::mgmt
