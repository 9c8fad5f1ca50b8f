#include "cluster/map/layer_index.h"

#include <algorithm>

#include "cluster/map/field_codec.h"

namespace sp::map {

void LayerIndex::build(const Map& map) {
  *this = {};
  for (const auto& [id, row] : map.layers) layer_changed(map, id);
  for (const auto& [id, row] : map.lineages) lineage_changed(map, id);
}

void LayerIndex::follow(const Map& map, const Change& change) {
  if (change.table != Table::layer && change.table != Table::lineage) return;
  const auto id = decode_value<VolumeId>(change.key);
  if (!id) return;
  if (change.table == Table::layer)
    layer_changed(map, *id);
  else
    lineage_changed(map, *id);
}

void LayerIndex::layer_changed(const Map& map, VolumeId id) {
  const auto row = map.layers.find(id);
  const bool is_there = row != map.layers.end();
  put(parents_, &Above::children, id, is_there ? row->second.parent : 0);
  if (is_there && row->second.holders == 0)
    ghosts_.insert(id);
  else
    ghosts_.erase(id);
}

void LayerIndex::lineage_changed(const Map& map, VolumeId volume) {
  const auto row = map.lineages.find(volume);
  put(layers_, &Above::holders, volume, row == map.lineages.end() ? 0 : row->second.layer);
}

// Among those above this layer, and no more among those above the one before. 0: none.
void LayerIndex::put(Places& places, std::vector<VolumeId> Above::*list, VolumeId id,
                     VolumeId layer) {
  const auto known = places.find(id);
  const VolumeId before = known == places.end() ? 0 : known->second;
  if (before == layer) return;
  if (before != 0) {
    const auto at = above_.find(before);
    auto& ids = at->second.*list;
    ids.erase(std::lower_bound(ids.begin(), ids.end(), id));
    if (at->second.holders.empty() && at->second.children.empty()) above_.erase(at);
  }
  if (layer == 0) {
    places.erase(id);
    return;
  }
  places[id] = layer;
  auto& ids = above_[layer].*list;
  ids.insert(std::lower_bound(ids.begin(), ids.end(), id), id);
}

const LayerIndex::Above& LayerIndex::above(VolumeId layer) const {
  static const Above nobody;
  const auto found = above_.find(layer);
  return found == above_.end() ? nobody : found->second;
}

// That of any volume or snapshot which stands on it. `known`: of all ghosts with higher ids.
GroupId LayerIndex::group_above(const Map& map, VolumeId ghost,
                                const std::unordered_map<VolumeId, GroupId>& known) const {
  for (const VolumeId child : above(ghost).children) {
    if (const auto found = known.find(child); found != known.end()) return found->second;
    for (const VolumeId holder : above(child).holders)
      if (const auto volume = map.volumes.find(holder); volume != map.volumes.end())
        return volume->second.group;
  }
  return 0;
}

std::vector<Merge> LayerIndex::merges(const Map& map) const {
  // Children have higher ids than their parent.
  std::unordered_map<VolumeId, GroupId> groups;
  for (auto ghost = ghosts_.rbegin(); ghost != ghosts_.rend(); ++ghost)
    groups[*ghost] = group_above(map, *ghost, groups);
  std::vector<Merge> merges;
  std::unordered_map<VolumeId, VolumeId> into;  // by what is merged
  std::unordered_map<GroupId, uint32_t> counts;
  for (const VolumeId id : ghosts_) {
    if (!is_merged(map, id)) continue;
    const VolumeId parent = parent_of(map, id);
    const auto below = into.find(parent);
    const VolumeId lowest = below == into.end() ? parent : below->second;
    into.emplace(id, lowest);
    const GroupId group = groups.at(id);
    if (group == 0 || ++counts[group] > merges_per_group_max) continue;
    merges.push_back({id, lowest, group});
  }
  return merges;
}

}  // namespace sp::map
