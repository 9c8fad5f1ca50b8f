#include "cluster/map/outdated_disks.h"

#include <algorithm>
#include <iterator>

#include "cluster/map/band_rules.h"

namespace sp::map {

bool is_outdated(const Map& map, DiskId disk) {
  const auto care = map.disk_care.find(disk);
  if (care == map.disk_care.end() || care->second.outdated_in == 0) return false;
  const Service* const server = map.server_of(disk);
  return server != nullptr && server->up && server->start_id == care->second.outdated_in;
}

bool needs_acceptance(const Map& map, const DiskSet& set) {
  const auto waits = [&](DiskId disk) {
    return is_outdated(map, disk) && !is_accepted_source(map, set.id, disk);
  };
  const auto is_here = [&](DiskId disk) { return waits(disk) || map.disk_serves(disk); };
  return std::ranges::any_of(set.base, waits) && std::ranges::all_of(set.base, is_here);
}

bool is_last_intact_copy(const Map& map, const DiskSet& set, DiskId disk) {
  const auto is_intact = [&map](DiskId one) {
    const auto care = map.disk_care.find(one);
    return care == map.disk_care.end() || care->second.outdated_in == 0;
  };
  return set.base.size() > 1 && std::ranges::count(set.base, disk) != 0 && is_intact(disk) &&
         std::ranges::count_if(set.base, is_intact) == 1;
}

std::vector<DiskId> disks_to_accept(const Map& map) {
  std::vector<DiskId> disks;
  for (const auto& [id, care] : map.disk_care) {
    if (!is_outdated(map, id)) continue;
    const auto waits_for_it = [&map, disk = id](const auto& row) {
      return std::ranges::count(row.second.base, disk) != 0 && needs_acceptance(map, row.second);
    };
    if (std::any_of(map.sets.begin(), map.sets.end(), waits_for_it) ||
        (!care.outdated_accepted && has_needed_column(map, id)))
      disks.push_back(id);
  }
  return disks;
}

bool has_needed_column(const Map& map, DiskId disk) {
  return std::ranges::any_of(map.bands, [&](const auto& row) {
    return std::ranges::count(row.second.columns, disk) != 0 &&
           columns_serving(map, row.second) < data_columns(row.second);
  });
}

std::vector<DiskId> sources_of(const DiskSet& set, DiskId kept) {
  std::vector<DiskId> sources = set.target;
  for (const DiskId disk : set.base) std::erase(sources, disk);
  sources.push_back(kept);
  std::ranges::remove_copy(set.base, std::back_inserter(sources), kept);
  return sources;
}

bool is_accepted_source(const Map& map, SetId set, DiskId disk) {
  const auto loss = map.losses.find(set);
  return loss != map.losses.end() && std::ranges::count(loss->second.sources, disk) != 0;
}

}  // namespace sp::map
