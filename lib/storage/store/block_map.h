// BlockMap: the slots in which the decided blocks of one object lie. It has one of two forms, and
// takes the smaller one by itself:
//  - A *list* names each block with its slot. That suits a thin object, such as the scattered
//    changes that a snapshot holds.
//  - *Chunks* hold the slots of 64 blocks each. A chunk whose blocks lie in a row is one number.
// A *group* is what packing puts into one row: a chunk, or 64 consecutive entries of a list. A
// *break* is a block that does not lie directly after the previous block of its list or chunk.
// Pure memory. The owner passes the same pool to each call, and calls clear() at the end.
#pragma once
#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/limits.h"
#include "storage/store/block_list.h"
#include "storage/store/prefetch.h"
#include "storage/store/records.h"

namespace sp::store {

// The chunks of all objects of a store, without a word of overhead for each, and their totals.
class ChunkPool {
 public:
  static constexpr uint32_t chunk_blocks = 64;
  using Chunk = std::array<uint32_t, chunk_blocks>;

  uint32_t make();  // its number; what is in it is anything
  void give_back(uint32_t number) { free_.push_back(number); }
  Chunk& at(uint32_t number) { return slabs_[number / slab_chunks][number % slab_chunks]; }
  const Chunk& at(uint32_t number) const {
    return slabs_[number / slab_chunks][number % slab_chunks];
  }
  uint64_t memory_bytes() const;
  uint64_t other_bytes = 0;  // what the objects have beside chunks: lists and discards
  uint64_t breaks = 0;
  uint64_t filled = 0;  // objects that have blocks; the others are there for discards

 private:
  static constexpr uint32_t slab_chunks = 256;
  std::vector<std::unique_ptr<Chunk[]>> slabs_;
  std::vector<uint32_t> free_;
  uint32_t made_ = 0;
};

// How the slots of an object stand in a saved index (saved_index.h).
struct SavedSlots {
  uint16_t runs = 0, filled = 0;  // a bit for each chunk
  uint32_t listed = 0;            // or so many entries of a list
};

class BlockMap {
 public:
  static constexpr uint32_t chunk_blocks = ChunkPool::chunk_blocks;
  static constexpr uint32_t chunks_max = limits::blocks_per_object / chunk_blocks;
  static constexpr uint32_t listed_max = limits::blocks_per_object / 2;

  struct Group {
    uint32_t first_block = 0, end_block = 0;  // all of its blocks lie between them
    uint32_t breaks = 0;
  };

  bool is_list() const { return chunks_ == nullptr; }
  uint32_t blocks_used() const { return is_list() ? list_.size() : chunks_->blocks_used; }
  uint32_t breaks() const { return breaks_; }
  uint32_t slot(const ChunkPool& pool, uint32_t block) const {
    if (is_list()) return list_.find(block, no_slot);
    const uint32_t chunk = chunks_->numbers[block / chunk_blocks];
    if (chunk == no_chunk) return no_slot;
    if ((chunk & run_flag) != 0) return (chunk & ~run_flag) + block % chunk_blocks;
    return pool.at(chunk)[block % chunk_blocks];
  }
  void prefetch_slot(const ChunkPool& pool, uint32_t block) const;
  // First block >= from that has a slot, or blocks_per_object.
  uint32_t next_used(const ChunkPool& pool, uint32_t from) const;
  void set_slot(ChunkPool& pool, uint32_t block, uint32_t slot);
  void clear(ChunkPool& pool);

  uint32_t group_count() const;
  uint32_t group_of(uint32_t block) const;
  Group group(const ChunkPool& pool, uint32_t index) const;  // an empty one beyond the last
  uint32_t count_breaks(const ChunkPool& pool) const;        // the slow way, for checks

  // Appends to `out`. Without `may_list`, a list is saved as chunks.
  SavedSlots save(const ChunkPool& pool, bool may_list, std::vector<uint32_t>& out) const;
  void restore(ChunkPool& pool, SavedSlots saved, Bytes bytes);  // into an empty map
  // Calls visit(slot) for each slot, and soon(slot) some time before for those out of a row.
  template <class Soon, class Visit>
  void for_each_slot(const ChunkPool& pool, const Soon& soon, const Visit& visit) const;

 private:
  static constexpr uint32_t no_chunk = 0xffff'ffff;
  static constexpr uint32_t run_flag = 0x8000'0000;  // the rest is the slot of its first block
  struct Chunks {
    std::array<uint32_t, chunks_max> numbers;
    uint32_t blocks_used = 0;
  };

  void set_in_list(ChunkPool& pool, uint32_t block, uint32_t slot);
  bool set_in_chunks(ChunkPool& pool, uint32_t block,
                     uint32_t slot);  // true: a list may be smaller
  void make_chunks(ChunkPool& pool);
  void become_chunks(ChunkPool& pool);
  void become_list_if_smaller(ChunkPool& pool);
  uint32_t bytes_as_chunks() const;
  void add_breaks(ChunkPool& pool, int count);

  std::unique_ptr<Chunks> chunks_;
  [[no_unique_address]] BlockList<uint32_t> list_;  // empty while there are chunks
  uint16_t breaks_ = 0;
};

template <class Soon, class Visit>
void BlockMap::for_each_slot(const ChunkPool& pool, const Soon& soon, const Visit& visit) const {
  const auto scattered = [&](std::span<const uint32_t> slots) {
    for (const uint32_t slot : slots)
      if (slot != no_slot) soon(slot);
    for (const uint32_t slot : slots)
      if (slot != no_slot) visit(slot);
  };
  if (is_list()) return scattered(list_.values());
  for (const uint32_t chunk : chunks_->numbers) {
    if ((chunk & run_flag) == 0) {
      scattered(pool.at(chunk));
    } else if (chunk != no_chunk) {
      for (uint32_t i = 0; i < chunk_blocks; i++) visit((chunk & ~run_flag) + i);
    }
  }
}

}  // namespace sp::store
