#include "storage/serve/copy_layers.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "storage/serve/repair.h"

namespace sp::serve {

namespace {

bool is_undecided(const store::Store& store, ObjectId object, uint16_t first, uint16_t count) {
  return store.has_undecided(object, first, count) && !SP_PLANTED_BUG(copy_reads_beside_undecided);
}

VolumeId layer_at_depth(const Stand& stand, size_t depth) {
  return depth == 0 ? stand.layer : stand.below[depth - 1];
}

// The end of the layers from `depth` on that a read may look at. It asks for several, so that the
// processor fetches their objects side by side.
size_t decided_layers_end(const store::Store& store, const Stand& stand,
                          const wire::ReadRequest& read, size_t depth) {
  constexpr size_t layers_ahead = 12;
  for (const size_t end = std::min(depth + layers_ahead, stand.below.size() + 1); depth < end;
       ++depth) {
    const ObjectId object{layer_at_depth(stand, depth), read.object.index};
    if (object.volume == map::layer_of_lost ||
        is_undecided(store, object, read.first_block, read.block_count))
      break;
  }
  return depth;
}

// Null: they are not in memory.
const BlockSet* holes_at_copy(const Context& context, LocalDisk& disk, uint32_t epoch,
                              ObjectId holes) {
  const CopyHoles* const known =
      layer_memory_of(disk, context.tuning)->copy_holes.find({0, holes.index, holes.volume});
  if (known == nullptr || known->epoch != epoch) return nullptr;
  const bool is_current = known->version == disk.store->changed(holes);
  return is_current || SP_PLANTED_BUG(copy_keeps_old_holes) ? &known->blocks : nullptr;
}

// The layer of each block of one read, while the walk goes down.
class BlockOwners {
 public:
  BlockOwners(const wire::ReadRequest& read, std::vector<VolumeId>& layers)
      : first_(read.first_block), missing_(read.block_count), layers_(layers) {
    layers_.assign(read.block_count, 0);
  }

  bool is_complete() const { return missing_ == 0; }
  void take(VolumeId layer, const BlockSet& blocks) {
    for (size_t i = 0; i < layers_.size(); ++i) {
      if (layers_[i] != 0 || !blocks[first_ + i]) continue;
      layers_[i] = layer;
      --missing_;
    }
  }
  void take_rest(VolumeId layer) { std::ranges::replace(layers_, VolumeId{0}, layer); }

 private:
  uint32_t first_, missing_;
  std::vector<VolumeId>& layers_;
};

}  // namespace

LayerWalk find_layers(const Context& context, LocalDisk& disk, const Stand& stand,
                      const wire::ReadRequest& read, std::vector<VolumeId>& layers) {
  const store::Store& store = *disk.store;
  BlockOwners owners(read, layers);
  BlockSet present;
  for (size_t depth = 0, decided_end = 0; !owners.is_complete(); ++depth) {
    if (depth == decided_end) decided_end = decided_layers_end(store, stand, read, depth);
    if (depth == decided_end) return {};
    if (stand.below.empty()) break;
    const ObjectId object{layer_at_depth(stand, depth), read.object.index};
    store.add_present(object, read.first_block, read.block_count, present);
    owners.take(object.volume, present);
    if (owners.is_complete() || depth == stand.below.size()) break;
    const ObjectId holes = holes_of(object);
    if (is_undecided(store, holes, 0, 1)) return {};
    if (store.changed(holes).is_zero()) continue;
    const BlockSet* const blocks = holes_at_copy(context, disk, read.epoch, holes);
    if (blocks == nullptr) return {.unknown_holes = holes};
    owners.take(stand.layer, *blocks);
  }
  owners.take_rest(stand.layer);
  return {.is_complete = true};
}

void load_holes(Context& context, LocalDisk& disk, const wire::ReadRequest& read, ObjectId holes,
                std::function<void(bool is_loaded)> done) {
  struct Load {
    CopyHoles found;
    Buffer data;
    std::function<void(bool)> done;
  };
  // The store returns what is decided at this moment, whatever comes while it reads.
  auto load = std::make_unique<Load>(Load{{read.epoch, disk.store->changed(holes), {}},
                                          Buffer::allocate(limits::block_bytes),
                                          std::move(done)});
  const MutableBytes into = load->data.mutable_bytes();
  auto loaded = [&context, &disk, set = read.set, holes,
                 load = std::move(load)](const BlocksRead& blocks) {
    if (blocks.ok()) {
      load->found.blocks = decode_holes(load->data.bytes());
      layer_memory_of(disk, context.tuning)
          ->copy_holes.put({0, holes.index, holes.volume}, load->found, 0,
                           [&context](VolumeId layer) { return context.map().is_deleted(layer); });
    } else if (blocks.error().code() == Code::damaged && !disk.failed) {
      mend_block(context, disk, set, holes, 0);
    }
    load->done(blocks.ok());
  };
  disk.store->read(holes, 0, 1, into, std::move(loaded));
}

}  // namespace sp::serve
