#include "cluster/map/suspension.h"

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"

namespace sp::map {

bool is_suspended(const Map& map, DiskId disk) {
  const auto care = map.disk_care.find(disk);
  return care != map.disk_care.end() && care->second.suspended;
}

bool is_following(const Map& map, DiskId disk) {
  if (!is_suspended(map, disk)) return false;
  const Service* const server = map.server_of(disk);
  return server != nullptr && server->up;
}

std::chrono::minutes suspension_time(const DiskCare& care) {
  constexpr uint32_t doublings_max = 10;
  return std::chrono::minutes(1 << std::min(care.suspensions - 1, doublings_max));
}

std::string dependent_on(const Map& map, DiskId disk) {
  const auto has_disk = [disk](const auto& disks) { return std::ranges::count(disks, disk) != 0; };
  const auto others_in = [&](const auto& disks) {
    return std::ranges::count_if(
        disks, [&](DiskId other) { return other != disk && map.disk_serves(other); });
  };
  for (const auto& [id, set] : map.sets) {
    if (!has_disk(set.base) && !has_disk(set.target)) continue;
    const AllocationGroup& group = map.groups.at(id.group);
    if (others_in(set.acting) < std::max<int>(group.min_copies, group.copies - 1))
      return "disk set " + std::to_string(id.group) + '.' + std::to_string(id.index);
  }
  for (const auto& [id, band] : map.bands)
    if (has_disk(band.columns) && others_in(band.columns) <= data_columns(band))
      return band_text(id);
  return {};
}

std::string why_not_suspended(const Map& map, DiskId disk) {
  for (const auto& [other, care] : map.disk_care) {
    if (other == disk && care.trial != Trial::none) return "it is out already";
    const Service* const server = map.server_of(other);
    if (care.suspended && server != nullptr && server->up && care.drain != Drain::on &&
        fault_set_of(map, other) != fault_set_of(map, disk))
      return "disk " + std::to_string(other) + " of another fault set is suspended";
  }
  const std::string dependent = dependent_on(map, disk);
  return dependent.empty() ? "" : dependent + " needs it";
}

}  // namespace sp::map
