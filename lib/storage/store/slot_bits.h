// SlotBits: a bit for each slot of a disk, in leaves of 4096. A leaf whose bits are all alike takes
// no memory, as on a disk that is written from front to back. Pure memory.
#pragma once
#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "storage/store/prefetch.h"

namespace sp::store {

class SlotBits {
 public:
  // All clear, or all set.
  explicit SlotBits(uint32_t slots, bool set = false);

  bool test(uint32_t slot) const { return (word(slot / 64) >> (slot % 64) & 1) != 0; }
  bool set(uint32_t slot) { return change(slot, true); }  // false: it was set
  bool clear(uint32_t slot) { return change(slot, false); }
  void prefetch(uint32_t slot) const {
    if (const Leaf* const leaf = leaves_[slot / 64 / leaf_words].get())
      prefetch_line(&leaf->words[slot / 64 % leaf_words]);
  }
  // 64 slots at a time. Bits behind the last slot are clear.
  uint64_t word(size_t index) const {
    const Leaf* const leaf = leaves_[index / leaf_words].get();
    return leaf != nullptr ? leaf->words[index % leaf_words] : uniform_word(index);
  }
  size_t words() const { return (size_t{slots_} + 63) / 64; }
  uint32_t next_set(uint32_t from, uint32_t end) const;  // `end`: there is none
  uint32_t count() const;                                // of those that are set
  SlotBits complement() const;                           // set where these are clear
  uint64_t memory_bytes() const;

 private:
  static constexpr size_t leaf_words = 64;
  struct Leaf {
    std::array<uint64_t, leaf_words> words;
    uint32_t set = 0;  // bits
  };
  static uint64_t bit(uint32_t slot) { return uint64_t{1} << (slot % 64); }
  uint64_t uniform_word(size_t index) const;
  uint32_t slots_of(size_t leaf) const;
  bool change(uint32_t slot, bool to);  // false: it was so
  Leaf& make_leaf(size_t at);

  uint32_t slots_;
  std::vector<std::unique_ptr<Leaf>> leaves_;  // null: all its bits are as uniform_ says
  std::vector<bool> uniform_;
  uint64_t leaves_made_ = 0;
};

}  // namespace sp::store
