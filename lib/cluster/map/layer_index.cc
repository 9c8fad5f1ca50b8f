#include "cluster/map/layer_index.h"

#include "cluster/map/field_codec.h"

namespace sp::map {

void LayerIndex::build(const Map& map) {
  *this = {};
  for (const auto& [id, row] : map.layers) layer_changed(map, id);
  map.lineages.scan({}, [this](const Lineage& row) {
    holders_.put(row.volume, row.layer);
    return true;
  });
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
  children_.put(id, is_there ? row->second.parent : 0);
  if (is_there && row->second.holders == 0)
    ghosts_.insert(id);
  else
    ghosts_.erase(id);
}

void LayerIndex::lineage_changed(const Map& map, VolumeId volume) {
  const auto row = map.lineages.find(volume);
  holders_.put(volume, row == map.lineages.end() ? 0 : row->second.layer);
}

void LayerIndex::Relation::put(VolumeId id, VolumeId layer) {
  const std::span<const VolumeId> known = below.of(id);
  const VolumeId before = known.empty() ? 0 : known.front();
  if (before == layer) return;
  if (before != 0) {
    below.remove(id, before);
    above.remove(before, id);
  }
  if (layer != 0) {
    below.add(id, layer);
    above.add(layer, id);
  }
}

LayerIndex::Above LayerIndex::above(VolumeId layer) const {
  return {holders_.above.of(layer), children_.above.of(layer)};
}

// A layer without a holder exists only while it has children, so any child leads to a holder.
VolumeId LayerIndex::viewer_of(const Map& map, VolumeId layer) const {
  if (layer_of(map, layer) == layer && map.volumes.contains(layer)) return layer;
  Above next = above(layer);
  while (next.holders.empty() && !next.children.empty()) next = above(next.children.front());
  return next.holders.empty() ? 0 : next.holders.front();
}

size_t LayerIndex::heap_bytes() const {
  return holders_.below.heap_bytes() + holders_.above.heap_bytes() + children_.below.heap_bytes() +
         children_.above.heap_bytes();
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
