#include "cluster/map/loss_rules.h"

#include <algorithm>

#include "cluster/map/band_rules.h"

namespace sp::map {

bool can_read_all(const Map& map, GroupId group) {
  for (auto at = map.sets.lower_bound({group, 0}); at != map.sets.end() && at->first.group == group;
       ++at) {
    const auto& base = at->second.base;
    if (std::none_of(base.begin(), base.end(), [&](DiskId disk) { return map.disk_serves(disk); }))
      return false;
  }
  for (auto at = map.bands.lower_bound({group, 0});
       at != map.bands.end() && at->first.group == group; ++at)
    if (columns_serving(map, at->second) < data_columns(at->second)) return false;
  return true;
}

bool has_lost_since(const Map& map, GroupId group, int64_t since_ms) {
  for (auto at = map.losses.lower_bound({group, 0});
       at != map.losses.end() && at->first.group == group; ++at)
    if (at->second.accepted_ms != 0 && at->second.accepted_ms >= since_ms) return true;
  return false;
}

bool stands_on_loss(const Map& map, const Volume& volume) {
  return !map.losses.empty() &&
         has_losses(map, volume.group, chain_of(map, layer_of(map, volume.id)).back());
}

bool may_have_lost_data(const Map& map, const Volume& volume) {
  return stands_on_loss(map, volume) || has_lost_since(map, volume.group, volume.created_ms);
}

}  // namespace sp::map
