#include "mgmt/planning/holdings.h"

#include <algorithm>
#include <set>

#include "mgmt/planning/views.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

// The stronger claim to a layer wins.
enum class Claim : uint8_t { none, passing, trashed, living };

struct OwnedLayer {
  VolumeId owner = 0;
  Claim claim = Claim::none;
  bool is_own = false;       // the owner has this very layer
  bool same_writer = false;  // it goes to a child that the same volume has written
  Holdings::Part part;       // what its owner has of it
};
using OwnedLayers = std::map<VolumeId, OwnedLayer>;

uint64_t bytes_in(const std::map<VolumeId, uint64_t>& bytes, VolumeId id) {
  const auto found = bytes.find(id);
  return found == bytes.end() ? 0 : found->second;
}

OwnedLayers layers_with_holders(const map::Map& map) {
  std::set<VolumeId> of_moves;
  for (const auto& [id, move] : map.moves)
    for (const VolumeId snapshot : {move.snapshot, move.next})
      if (snapshot != move.parent) of_moves.insert(snapshot);
  OwnedLayers layers;
  for (const auto& [id, volume] : map.volumes) {
    const Claim claim = map::is_in_trash(map, id)                     ? Claim::trashed
                        : is_shown(map, id) && !of_moves.contains(id) ? Claim::living
                                                                      : Claim::passing;
    OwnedLayer& layer = layers[map::layer_of(map, id)];
    if (claim > layer.claim) layer = {.owner = id, .claim = claim, .is_own = true};
  }
  return layers;
}

// A layer has a higher id than its parent: children come first, and the oldest of them last.
void hand_upwards(const map::Map& map, OwnedLayers& layers) {
  for (auto at = map.layers.rbegin(); at != map.layers.rend(); ++at) {
    const map::Layer& row = at->second;
    if (row.parent == 0) continue;
    const OwnedLayer child = layers[row.id];
    OwnedLayer& parent = layers[row.parent];
    const bool same_writer = map::writer_of(map, row.parent) == row.writer;
    const bool wins_tie = !parent.is_own && (same_writer || !parent.same_writer);
    if (child.claim > parent.claim || (child.claim == parent.claim && wins_tie))
      parent = {.owner = child.owner, .claim = child.claim, .same_writer = same_writer};
  }
}

// Moves up to `bytes` of the layer from its owner to `to`; returns how many.
uint64_t hand_over(OwnedLayer& layer, uint64_t bytes, Holdings::Part& from, Holdings::Part& to) {
  const uint64_t stored = std::min(bytes, layer.part.stored);
  const uint64_t coded = stored - std::min(stored, layer.part.stored - layer.part.coded);
  for (Holdings::Part* const part : {&layer.part, &from}) {
    part->stored -= stored;
    part->coded -= coded;
  }
  to.stored += stored;
  to.coded += coded;
  return stored;
}

}  // namespace

Holdings::Holdings(const map::Map& map, const Usage& usage) : map_(map) {
  OwnedLayers layers = layers_with_holders(map);
  if (!SP_PLANTED_BUG(bill_counts_own_layer)) hand_upwards(map, layers);
  for (auto& [id, layer] : layers) {
    layer.part.stored = bytes_in(usage.held, id);
    if (layer.part.stored == 0) continue;
    layer.part.coded = std::min(layer.part.stored, bytes_in(usage.coded, id));
    Part& part = parts_[layer.owner];
    part.stored += layer.part.stored;
    part.coded += layer.part.coded;
  }
  for (const auto& [id, row] : map.trash) {
    Part& own = parts_[id];
    uint64_t alone = freed_without(usage, id) - std::min(freed_without(usage, id), own.stored);
    for (VolumeId at = map::layer_of(map, id); at != 0 && alone > 0; at = map::parent_of(map, at)) {
      OwnedLayer& layer = layers[at];
      if (layer.claim != Claim::living) continue;
      if (layer.is_own) break;
      alone -= hand_over(layer, alone, parts_[layer.owner], own);
    }
  }
  // Servers do not say what only several rows in the trash see. But no row sees more than its size.
  for (const auto& [id, row] : map.trash) {
    OwnedLayer& layer = layers[map::layer_of(map, id)];
    if (layer.claim != Claim::living) continue;
    Part& heir = parts_[layer.owner];
    const uint64_t size = map.volumes.at(layer.owner).end();
    hand_over(layer, heir.stored - std::min(heir.stored, size), heir, parts_[id]);
  }
}

Holdings::Part Holdings::of(VolumeId volume) const {
  const auto found = parts_.find(volume);
  return found == parts_.end() ? Part{} : found->second;
}

uint64_t Holdings::on_disks(const map::Volume& volume) const {
  const auto group = map_.groups.find(volume.group);
  const uint64_t copies = group == map_.groups.end() ? 1 : group->second.copies;
  const auto [stored, coded] = of(volume.id);
  const auto coding = map_.codings.find(volume.group);
  if (coding == map_.codings.end()) return stored * copies;
  return (stored - coded) * copies + coded + coded * map::parity_columns / coding->second.data;
}

}  // namespace sp::mgmt
