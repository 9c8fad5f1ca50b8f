#include "sim/check/spread_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace sp::sim {

std::string set_that_could_spread(const map::Map& map) {
  std::set<NodeId> servers;
  for (const auto& [id, disk] : map.disks) servers.insert(disk.server.node);
  // No simulated node has a fault set, and each simulated disk is a drive.
  const auto count_fault_sets = [&](const auto& disks) {
    std::set<uint32_t> found;
    for (const DiskId disk : disks)
      found.insert(servers.size() == 1 ? disk : map.disks.at(disk).server.node);
    return found.size();
  };
  for (const auto& [name, row] : map.templates) {
    if (!(row.place_tail + row.place_head).empty() || map.codings.contains(row.group)) continue;
    std::set<DiskId> usable = map.placement_groups.at(row.place_all).disks;
    for (const auto& [disk, care] : map.disk_care)
      if (care.drain != map::Drain::off) usable.erase(disk);
    const size_t possible = std::min<size_t>(row.copies, count_fault_sets(usable));
    for (const auto& [id, set] : map.sets) {
      if (id.group == row.group && count_fault_sets(set.target) < possible)
        return fmt::format("set {}.{} on disks {} could be in {} fault sets", id.group, id.index,
                           fmt::join(set.target, ", "), possible);
    }
  }
  return "";
}

}  // namespace sp::sim
