#include "cluster/map/bound_snapshots.h"

#include <algorithm>
#include <optional>

#include "cluster/map/departure_rules.h"

namespace sp::map {

namespace {

void add_layers_of(const Map& map, VolumeId row, std::set<VolumeId>& layers) {
  VolumeId layer = layer_of(map, row);
  while (layer != 0 && layers.insert(layer).second) layer = parent_of(map, layer);
}

// Without the snapshots that are being taken of the volumes that move.
std::set<VolumeId> layers_that_stay(const Map& map, const std::set<VolumeId>& moving) {
  std::set<VolumeId> layers;
  for (const auto& [id, row] : map.volumes) {
    if (!moving.contains(id) && !moving.contains(family_of(map, id)) && !is_in_trash(map, id))
      add_layers_of(map, id, layers);
  }
  return layers;
}

// A clone that moves together with its snapshot arrives as a full copy.
bool has_moving_clone(const Map& map, const std::set<VolumeId>& moving, VolumeId snapshot) {
  const VolumeId family = family_of(map, snapshot), layer = layer_of(map, snapshot);
  return std::ranges::any_of(moving, [&](VolumeId id) {
    return family_of(map, id) != family &&
           std::ranges::count(chain_of(map, layer_of(map, id)), layer) != 0;
  });
}

}  // namespace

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

std::set<VolumeId> bound_across_members(const Map& map, const std::set<VolumeId>& moving) {
  std::set<VolumeId> leaving, bound;
  for (const VolumeId id : moving) add_layers_of(map, id, leaving);
  std::optional<std::set<VolumeId>> staying;
  for (const auto& [id, lineage] : map.lineages) {
    if (lineage.delete_at_s != with_last_child || !leaving.contains(lineage.layer) ||
        map.replicas.contains(id) || is_in_trash(map, id))
      continue;
    if (moving.contains(id)) {
      if (!staying) staying = layers_that_stay(map, moving);
      if (!staying->contains(lineage.layer) && !has_moving_clone(map, moving, id)) continue;
    }
    bound.insert(id);
  }
  return bound;
}

}  // namespace sp::map
