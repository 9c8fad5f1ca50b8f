// Index: where the decided blocks of each object lie (block_map.h), and what was discarded.
// Discards are remembered as ranges with a version until they are forgotten: a recovered or late
// older write must not bring such a block back. A disk with snapshots has millions of objects, so
// what few of them need is kept apart. Pure memory.
#pragma once
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "platform/base/ids.h"
#include "storage/store/block_map.h"

namespace sp::store {

struct DiscardRange {
  uint16_t first = 0;
  uint16_t count = 0;
  Version version;
  uint32_t end() const { return uint32_t{first} + count; }
};

class Object {
 public:
  static constexpr uint32_t chunk_blocks = BlockMap::chunk_blocks;
  static constexpr uint32_t chunks_max = BlockMap::chunks_max;

  // The pool outlives the object.
  Object(ObjectId id_, SetId set_, ChunkPool& pool) : id(id_), set(set_), pool_(pool) {}
  ~Object();
  Object(const Object&) = delete;

  const ObjectId id;
  Version changed;         // newest decided write or discard
  SetId set;               // changes only when that set is split
  uint32_t undecided = 0;  // undecided writes that name this object
  uint32_t sums = 0;       // where Sums has those of its blocks; 0: it has none
  uint32_t saved_in = 0;   // the newest saved index that has it, or need not have it

  // A bit for each chunk, since packing has looked last.
  static uint16_t chunks_of(uint32_t first, uint32_t count) {
    return static_cast<uint16_t>((2U << (first + count - 1) / chunk_blocks) -
                                 (1U << first / chunk_blocks));
  }
  void note_written(uint32_t first, uint32_t count) { chunks_written_ |= chunks_of(first, count); }
  uint16_t take_written() { return std::exchange(chunks_written_, 0); }

  uint32_t slot(uint32_t block) const { return blocks_.slot(pool_, block); }
  void prefetch_slot(uint32_t block) const { blocks_.prefetch_slot(pool_, block); }
  void set_slot(uint32_t block, uint32_t slot) { blocks_.set_slot(pool_, block, slot); }
  uint32_t next_used(uint32_t from) const { return blocks_.next_used(pool_, from); }
  uint32_t blocks_used() const { return blocks_.blocks_used(); }
  bool is_thin() const { return blocks_.is_list(); }
  uint32_t breaks() const { return blocks_.breaks(); }
  uint32_t count_breaks() const { return blocks_.count_breaks(pool_); }
  uint32_t group_count() const { return blocks_.group_count(); }
  uint32_t group_of(uint32_t block) const { return blocks_.group_of(block); }
  BlockMap::Group group(uint32_t index) const { return blocks_.group(pool_, index); }
  SavedSlots save_slots(bool may_list, std::vector<uint32_t>& out) const {
    return blocks_.save(pool_, may_list, out);
  }
  void restore_slots(SavedSlots saved, Bytes bytes) { blocks_.restore(pool_, saved, bytes); }
  template <class Soon, class Visit>
  void for_each_slot(const Soon& soon, const Visit& visit) const {
    blocks_.for_each_slot(pool_, soon, visit);
  }

  // Newest discard of the block, zero when none is remembered.
  Version discarded(uint32_t block) const;
  void add_range(uint32_t first, uint32_t count, Version version);
  void forget_ranges(Version passed);
  std::span<const DiscardRange> ranges() const { return tombstone().ranges; }
  void set_ranges(std::vector<DiscardRange> ranges);
  // `changed` of the copy that this object was recovered from, while no block or range says so.
  Version floor() const { return tombstone().floor; }
  void set_floor(Version floor);
  bool has_tombstone() const { return !ranges().empty() || !floor().is_zero(); }
  // The oldest log record that ranges and floor need, or 0, and what they take in the log.
  uint64_t tombstone_lsn() const { return tombstone().lsn; }
  uint32_t tombstone_bytes() const { return tombstone().bytes; }
  void set_tombstone_in_log(uint64_t lsn, uint32_t bytes);

  bool is_empty() const { return blocks_used() == 0 && undecided == 0 && !has_tombstone(); }

 private:
  struct Tombstone {
    std::vector<DiscardRange> ranges;  // ascending, disjoint
    Version floor;
    uint64_t lsn = 0;
    uint32_t bytes = 0;
  };
  static const Tombstone no_tombstone;

  const Tombstone& tombstone() const { return tombstone_ ? *tombstone_ : no_tombstone; }
  template <class Change>
  void change_tombstone(const Change& change);

  ChunkPool& pool_;
  std::unique_ptr<Tombstone> tombstone_;
  [[no_unique_address]] BlockMap blocks_;
  uint16_t chunks_written_ = 0;
};

}  // namespace sp::store
