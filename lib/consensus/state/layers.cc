#include "consensus/state/layers.h"

#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "cluster/map/doubt_rules.h"
#include "cluster/map/merges.h"
#include "platform/base/assert.h"
#include "platform/base/planted.h"

namespace sp::state {

using namespace sp::map;

namespace {

// Layer after layer, as far as nobody needs them.
void release(Draft& draft, VolumeId id) {
  while (id != 0) {
    Layer& row = draft.edit<Layer>(id);
    if (row.holders != 0) return;
    if (row.children != 0 && !SP_PLANTED_BUG(state_drops_parents_of_clones)) return;
    const VolumeId parent = row.parent;
    draft.erase<Layer>(id);
    if (draft.find<Layer>(parent) != nullptr) --draft.edit<Layer>(parent).children;
    id = parent;
  }
}

}  // namespace

Lineage& lineage_of(Draft& draft, VolumeId volume) {
  if (draft.find<Lineage>(volume) == nullptr) {
    Layer& layer = draft.edit<Layer>(volume);
    layer.id = layer.writer = volume;
    layer.holders = 1;
    Lineage& made = draft.edit<Lineage>(volume);
    made.volume = made.layer = volume;
  }
  return draft.edit<Lineage>(volume);
}

void put_layer_above(Draft& draft, VolumeId volume, VolumeId parent, VolumeId layer) {
  ++draft.edit<Layer>(parent).children;
  Layer& row = draft.edit<Layer>(layer);
  row.id = layer;
  row.parent = parent;
  row.writer = volume;
  row.holders = 1;
  Lineage& lineage = lineage_of(draft, volume);
  const VolumeId before = std::exchange(lineage.layer, layer);
  --draft.edit<Layer>(before).holders;
  release(draft, before);
}

void give_layer(Draft& draft, VolumeId volume, VolumeId layer) {
  Layer& row = draft.edit<Layer>(layer);
  ++row.holders;
  row.writer = volume;
  const VolumeId before = std::exchange(lineage_of(draft, volume).layer, layer);
  --draft.edit<Layer>(before).holders;
  release(draft, before);
}

void take_hold_of_layer(Draft& draft, VolumeId layer) { ++draft.edit<Layer>(layer).holders; }

void let_go_of_layer(Draft& draft, VolumeId volume) {
  const Lineage* const row = draft.find<Lineage>(volume);
  if (row == nullptr) return;
  const VolumeId layer = row->layer;
  draft.erase<Lineage>(volume);
  --draft.edit<Layer>(layer).holders;
  release(draft, layer);
}

size_t splice_layers(Draft& draft, const std::vector<VolumeId>& layers) {
  std::map<VolumeId, std::vector<VolumeId>> children;
  for (const VolumeId id : layers)
    if (is_merged(draft.map(), id)) children[id];
  if (children.empty()) return 0;
  for (const auto& [id, row] : draft.map().layers)
    if (const auto found = children.find(row.parent); found != children.end())
      found->second.push_back(id);
  // Parents come before their children, as their ids are lower.
  for (const auto& [id, above] : children) {
    const VolumeId parent = draft.find<Layer>(id)->parent;
    for (const VolumeId child : above) draft.edit<Layer>(child).parent = parent;
    draft.edit<Layer>(parent).children += static_cast<uint32_t>(above.size()) - 1;
    draft.erase<Layer>(id);
  }
  return children.size();
}

Status check_not_in_cut(const Draft& draft, const std::string& who, VolumeId volume) {
  if (!in_open_cut(draft.map(), volume)) return {};
  const bool snapshot = is_snapshot(draft.map(), volume);
  return Error(Code::transient,
               who + (snapshot ? " is still being taken; try again soon"
                               : ": a snapshot of it is being taken; try again soon"));
}

Status check_not_in_doubt(const Draft& draft, const std::string& who, VolumeId volume) {
  if (!may_have_moved(draft.map(), volume)) return {};
  return Error(Code::transient, who + " may have moved, and the other member has not answered yet");
}

Status begin_trim(Draft& draft, const std::string& who, VolumeId volume) {
  if (draft.map().cluster.feature_level < level_of_moves)
    return Error(Code::refused, who + " can only become smaller from feature level " +
                                    std::to_string(level_of_moves) + " on; see sp-upgrade(7)");
  draft.edit<Trim>(volume) = {volume, draft.edit_cluster().volume_last += 1};
  return {};
}

size_t end_trims(Draft& draft, const std::vector<VolumeId>& trims) {
  std::vector<VolumeId> over;
  for (const auto& [volume, trim] : draft.map().trims)
    if (std::find(trims.begin(), trims.end(), trim.id) != trims.end()) over.push_back(volume);
  for (const VolumeId volume : over) draft.erase<Trim>(volume);
  return over.size();
}

Status check_not_trimmed(const Draft& draft, const std::string& who, VolumeId volume) {
  if (draft.find<Trim>(volume) == nullptr || SP_PLANTED_BUG(state_grows_over_old_data)) return {};
  return Error(Code::transient,
               who +
                   " has just become smaller, and what was behind its end is still being given "
                   "back; try again soon");
}

}  // namespace sp::state
