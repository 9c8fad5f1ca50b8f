#include "cluster/map/loss.h"

#include <algorithm>

#include "cluster/map/map.h"

namespace sp::map {

uint32_t lost_objects(const Map& map, SetId set, VolumeId origin) {
  const auto loss = map.losses.find(set);
  if (loss == map.losses.end() || origin > loss->second.last) return 0;
  const auto& grown = loss->second.grown;
  const auto found = std::find(grown.begin(), grown.end(), origin);
  const auto at = static_cast<size_t>(found - grown.begin());
  return at < loss->second.objects_before.size() ? loss->second.objects_before[at] : UINT32_MAX;
}

bool has_losses(const Map& map, GroupId group, VolumeId origin) {
  for (auto at = map.losses.lower_bound({group, 0});
       at != map.losses.end() && at->first.group == group; ++at)
    if (origin <= at->second.last) return true;
  return false;
}

std::vector<VolumeId> below_with_lost(const Map& map, GroupId group, VolumeId layer) {
  std::vector<VolumeId> chain = chain_of(map, parent_of(map, layer));
  if (has_losses(map, group, chain.empty() ? layer : chain.back())) chain.push_back(layer_of_lost);
  return chain;
}

}  // namespace sp::map
