#include "cluster/map/bound_snapshots.h"

#include <algorithm>

namespace sp::map {

std::vector<VolumeId> bound_in_trash(const Map& map, VolumeId volume) {
  const std::vector<VolumeId> layers = chain_of(map, layer_of(map, volume));
  std::vector<VolumeId> bound;
  for (const auto& [id, row] : map.trash) {
    const auto found = map.lineages.find(id);
    if (id == volume || row.due_ms != 0 || found == map.lineages.end()) continue;
    const Lineage& lineage = found->second;
    const bool is_below = std::ranges::count(layers, lineage.layer) != 0;
    if (lineage.delete_at_s == with_last_child && (is_below || lineage.source == volume))
      bound.push_back(id);
  }
  return bound;
}

}  // namespace sp::map
