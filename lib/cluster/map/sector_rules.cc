#include "cluster/map/sector_rules.h"

namespace sp::map {

// Eras came with feature level 8, so the first one tells when that was reached. That of a cluster
// which began with it lies at the very beginning of its log.
bool prefers_large_sectors(const Map& map, const Volume& volume) {
  constexpr uint64_t entries_of_a_new_cluster = 8;
  const auto tag = volume.tags.find(sector_size_tag);
  if (map.cluster.feature_level < level_of_eras ||
      (tag != volume.tags.end() && tag->second == large_sectors_preferred))
    return true;
  const auto first = map.eras.find(1);
  return volume.moves == 0 && first != map.eras.end() && first->second.incarnation == 1 &&
         first->second.index > entries_of_a_new_cluster &&
         volume.created_ms < first->second.begun_ms;
}

}  // namespace sp::map
