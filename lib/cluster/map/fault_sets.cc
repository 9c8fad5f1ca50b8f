#include "cluster/map/fault_sets.h"

#include <algorithm>

#include "cluster/map/shape.h"

namespace sp::map {

bool are_drives_fault_sets(const Map& map) {
  return map.cluster.feature_level >= level_of_small_clusters && only_server(map) != 0;
}

DiskId drive_of(const Map& map, DiskId disk) {
  const std::string& serial = map.disks.at(disk).serial;
  if (serial.empty()) return disk;
  const auto has_serial = [&serial](const auto& other) { return other.second.serial == serial; };
  return std::ranges::find_if(map.disks, has_serial)->first;
}

std::string fault_set_of(const Map& map, DiskId disk) {
  if (!are_drives_fault_sets(map) || !map.disks.contains(disk)) return node_fault_set_of(map, disk);
  return " drive " + std::to_string(drive_of(map, disk));
}

std::string node_fault_set_of(const Map& map, DiskId disk) {
  const auto row = map.disks.find(disk);
  if (row == map.disks.end()) return {};
  const auto node = map.nodes.find(row->second.server.node);
  if (node != map.nodes.end() && !node->second.fault_set.empty()) return node->second.fault_set;
  return " " + std::to_string(row->second.server.node);
}

bool is_crowded(const Map& map, const std::vector<DiskId>& disks) {
  for (size_t i = 1; i < disks.size(); ++i) {
    const std::string own = fault_set_of(map, disks[i]);
    const auto same = [&](DiskId other) { return !own.empty() && fault_set_of(map, other) == own; };
    if (std::any_of(disks.begin(), disks.begin() + static_cast<ptrdiff_t>(i), same)) return true;
  }
  return false;
}

}  // namespace sp::map
