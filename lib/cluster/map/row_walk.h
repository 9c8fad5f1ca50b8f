// Visits all volumes and snapshots with their lineages. Both tables have the same order, so this is
// several times as fast as a search for each row. It unpacks all rows (map/packable_table.h).
#pragma once
#include "cluster/map/map.h"

namespace sp::map {

// Calls `visit(row, lineage)` by ascending id. A volume without a lineage gets an empty one.
template <class Visit>
void walk_rows(const Map& map, const Visit& visit) {
  const Lineage none;
  auto lineage = map.lineages.begin();
  const auto end = map.lineages.end();
  for (const auto& [id, row] : map.volumes) {
    while (lineage != end && lineage->first < id) ++lineage;
    visit(row, lineage != end && lineage->first == id ? lineage->second : none);
  }
}

}  // namespace sp::map
