// How much the volumes and snapshots of a set hold, from memory.
//
// A block belongs to the layer (map/lineage.h) that has it. Who sees it are the holders of that
// layer, and those of the layers above, where nothing covers it on the way. What only one of them
// sees is given back when that one is deleted (upkeep/sweeper.h); what nobody sees already is.
#include "storage/serve/primary.h"

namespace sp::serve {

namespace {
constexpr uint32_t looks_max = 4096;    // at objects of other layers, for one answer
constexpr uint32_t rows_enough = 4096;  // an object adds at most as many as it has blocks
static_assert(rows_enough + limits::blocks_per_object <= limits::usage_rows_max &&
              limits::usage_objects_max <= limits::usage_rows_max);

std::vector<wire::Usage> rows_of(const std::map<VolumeId, uint32_t>& blocks) {
  std::vector<wire::Usage> rows;
  for (const auto& [id, count] : blocks) rows.push_back({id, count});
  return rows;
}
}  // namespace

wire::UsageReply Primary::usage(ObjectId after) {
  wire::UsageReply reply;
  if (phase_ != Phase::active || !leads()) {
    reply.status = wire::DataStatus::not_ready;
    reply.text = "the set is not led yet";
    return reply;
  }
  Blocks held, alone, coded;
  uint32_t looks = 0;
  Content& contents = layers_->content();
  const auto objects = contents.changed_objects({}, after, limits::usage_objects_max);
  for (const ObjectId object : objects) contents.notes().ready_soon(object);  // side by side
  reply.last = objects.size() < limits::usage_objects_max;
  for (const ObjectId object : objects) {
    if (!add_alone(object, alone, looks)) {
      reply.last = false;
      if (reply.next == ObjectId()) {
        reply.status = wire::DataStatus::not_ready;
        reply.text = wire::usage_is_being_read;
        break;
      }
      // The holes of the objects behind it are fetched side by side. Not while the count stands
      // still: they would push those that it waits for out of the memory.
      Blocks unused;
      for (const ObjectId later : objects)
        if (object < later && looks < looks_max) add_alone(later, unused, looks);
      break;
    }
    const BlockSet content = contents.present(object);
    if (content.any())
      held[map::layer_of_holes(object.volume)] += static_cast<uint32_t>(content.count());
    if (const BlockSet striped = content & ~contents.plain(object); striped.any())
      coded[object.volume] += static_cast<uint32_t>(striped.count());
    reply.next = object;
    if ((looks < looks_max && alone.size() < rows_enough) || object == objects.back()) continue;
    reply.last = false;
    break;
  }
  reply.held = rows_of(held), reply.alone = rows_of(alone), reply.coded = {rows_of(coded)};
  return reply;
}

// False: not all is known yet, and nothing was added.
bool Primary::add_alone(ObjectId object, Blocks& alone, uint32_t& looks) {
  const map::Map& map = context_.map();
  MapFacts& facts = context_.facts;
  if (!layers_->content().ready(object)) return false;
  const BlockSet content = layers_->content().present(object);
  if (content.none()) return true;
  const VolumeId layer = map::layer_of_holes(object.volume);
  const bool has_rows = map.layers.count(layer) != 0 || map.lineages.count(layer) != 0;
  if (!has_rows) {
    if (map.volumes.count(layer) != 0) alone[layer] += static_cast<uint32_t>(content.count());
    return true;
  }
  if (object.volume != layer) {  // holes: they go with their layer
    const MapFacts::Above above = facts.above(layer);
    if (above.holders.size() == 1 && above.children.empty()) ++alone[above.holders.front()];
    return true;
  }
  struct Look {
    std::span<const VolumeId> children;
    size_t child;
    BlockSet blocks;  // that are seen through the layer
  };
  std::vector<Look> open;
  std::vector<std::pair<VolumeId, BlockSet>> seen_by;
  BlockSet seen, shared;
  const auto look_from = [&](VolumeId from, const BlockSet& blocks) {
    const MapFacts::Above above = facts.above(from);
    for (const VolumeId holder : above.holders) {
      shared |= seen & blocks;
      seen |= blocks;
      seen_by.emplace_back(holder, blocks);
    }
    open.push_back({above.children, 0, blocks});
  };
  look_from(layer, content);
  while (!open.empty()) {
    Look& look = open.back();
    const BlockSet blocks = look.blocks & ~shared;
    if (blocks.none() || look.child == look.children.size()) {
      open.pop_back();
      continue;
    }
    const VolumeId child = look.children[look.child++];
    const auto covered = layers_->covered({child, object.index});
    if (!covered) return false;
    ++looks;
    if (const BlockSet through = blocks & ~*covered; through.any()) look_from(child, through);
  }
  for (const auto& [viewer, blocks] : seen_by)
    if (const size_t count = (blocks & ~shared).count(); count > 0)
      alone[viewer] += static_cast<uint32_t>(count);
  return true;
}

}  // namespace sp::serve
