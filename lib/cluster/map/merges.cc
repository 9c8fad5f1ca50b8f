#include "cluster/map/merges.h"

#include "cluster/map/layer_index.h"

namespace sp::map {

bool is_merged(const Map& map, VolumeId layer) {
  const auto row = map.layers.find(layer);
  if (row == map.layers.end() || row->second.holders != 0) return false;
  const auto parent = map.layers.find(row->second.parent);
  return parent != map.layers.end() && parent->second.holders == 0 && parent->second.children == 1;
}

std::vector<Merge> merges_of(const Map& map) {
  LayerIndex index;
  index.build(map);
  return index.merges(map);
}

}  // namespace sp::map
