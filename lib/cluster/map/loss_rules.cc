#include "cluster/map/loss_rules.h"

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "platform/base/limits.h"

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

bool serves_outdated_since(const Map& map, GroupId group, int64_t since_ms) {
  for (auto at = map.losses.lower_bound({group, 0});
       at != map.losses.end() && at->first.group == group; ++at) {
    const Loss& loss = at->second;
    const bool drops_no_copy = loss.last != 0 && loss.epoch == 0;  // noted by a rebuild
    if ((loss.kept != 0 || drops_no_copy) && loss.accepted_ms >= since_ms) return true;
  }
  return false;
}

VolumeId origin_of(const Map& map, VolumeId volume) {
  return chain_of(map, layer_of(map, volume)).back();
}

uint32_t objects_of_relatives(const Map& map, const Volume& volume) {
  const VolumeId origin = origin_of(map, volume.id);
  uint64_t size_bytes = 0;
  map.volumes.scan({}, [&](const Volume& other) {
    if (other.group == volume.group && other.size_bytes > size_bytes &&
        origin_of(map, other.id) == origin)
      size_bytes = other.size_bytes;
    return true;
  });
  return static_cast<uint32_t>((size_bytes + limits::object_bytes - 1) / limits::object_bytes);
}

bool stands_on_loss(const Map& map, const Volume& volume) {
  if (map.losses.empty()) return false;
  const VolumeId origin = origin_of(map, volume.id);
  for (auto at = map.losses.lower_bound({volume.group, 0});
       at != map.losses.end() && at->first.group == volume.group; ++at)
    if (origin <= std::max(at->second.last, at->second.last_coded)) return true;
  return false;
}

bool may_have_lost_data(const Map& map, const Volume& volume) {
  return stands_on_loss(map, volume) || has_lost_since(map, volume.group, volume.created_ms);
}

}  // namespace sp::map
