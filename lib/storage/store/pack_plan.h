// PackPlan: which blocks the Packer moves next, and where they go.
//
// A *chunk* is here a group of up to 64 blocks of an object (block_map.h), and a *cell* is 64
// aligned slots (slot_table.h). A *pass* goes over all objects, and packs each scattered chunk into
// a row of a free cell. It skips a chunk that was written since the pass before, unless a large
// read has asked for it.
//
// A full and aged disk has no free cell. The plan then *vacates* the emptiest cells: their blocks
// go into the gaps of the fullest ones. At a fill of u, that costs at most u moves for each packed
// block. It never vacates blocks that are packed already, so an idle disk comes to rest.
// Pure memory, no I/O. The State outlives it.
#pragma once
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "storage/store/state.h"

namespace sp::store {

class PackPlan {
 public:
  struct Batch {
    enum class Kind : uint8_t { pack, vacate, end_of_pass };
    Kind kind = Kind::pack;
    std::vector<std::vector<uint32_t>> groups;  // the slots of each chunk or cell; may be none
  };

  PackPlan(State& state, uint32_t free_cells_percent)
      : state_(state), free_cells_percent_(free_cells_percent) {}

  Batch next(const PackRequest& request);  // takes a bounded time
  void batch_ended(Batch::Kind kind, uint32_t blocks_moved);
  // Whether these blocks of one cell can go to single slots without scattering a packed chunk.
  bool may_vacate(std::span<const StoredBlock> blocks) const;
  // Takes `count` slots for one group of the present batch, and appends them. False: it took none.
  bool take_targets(Batch::Kind kind, uint32_t count, std::vector<uint32_t>& slots);

  void begin_forced_pass();  // one that also packs what was just written
  void note_scattered_read(ObjectId object);
  void note_damage(uint32_t slot);  // its chunk and its cell stay until the slot is freed
  void note_freed(uint32_t slot) {
    has_changed_ = true;
    if (!damaged_.empty()) damaged_.erase(slot);
  }

 private:
  struct ChunkId {
    ObjectId object;
    uint32_t index = 0;
    auto operator<=>(const ChunkId&) const = default;
  };

  bool begin_pass();
  void find_chunks(const PackRequest& request);
  void add_chunks(const Object& object, uint32_t breaks_min, uint32_t skipped_mask);
  Batch pack_batch(uint32_t cells, uint32_t blocks_max);
  Batch vacate_batch(uint32_t blocks_max);
  bool has_damage(std::span<const uint32_t> slots) const;

  State& state_;
  uint32_t free_cells_percent_;
  bool is_in_pass_ = false, is_forced_ = false;
  bool has_changed_ = true;                           // another pass may find work
  uint64_t blocks_at_begin_ = 0;                      // of the last pass
  std::optional<std::pair<SetId, ObjectId>> cursor_;  // the last object seen; none: all were seen
  std::set<ObjectId> read_scattered_;
  std::set<ChunkId> chunks_;  // to be packed
  std::set<uint32_t> damaged_;

  uint32_t window_ = 0;        // the first cell that the next search looks at
  uint32_t vacate_tries_ = 0;  // that are left until a chunk is packed, or the next pass
  bool has_vacated_ = false;   // by the last try
  std::set<uint32_t> cells_tried_;
  std::vector<uint32_t> receivers_;  // cells with gaps, the fullest last
};

}  // namespace sp::store
