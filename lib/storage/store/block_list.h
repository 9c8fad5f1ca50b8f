// BlockList: a value for each of some blocks of one object, in ascending order of the blocks. It
// takes two bytes and one value for each, and little spare memory. Pure memory.
#pragma once
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>

namespace sp::store {

template <class Value>
class BlockList {
 public:
  static constexpr uint32_t entry_bytes = sizeof(Value) + sizeof(uint16_t);

  uint32_t size() const { return size_; }
  uint32_t memory_bytes() const { return bytes_for(capacity_); }
  std::span<const uint16_t> blocks() const { return {block_array(), size_}; }
  std::span<const Value> values() const { return {memory_.get(), size_}; }
  // The place of the first block that is not below this one, or size().
  uint32_t place_of(uint32_t block) const {
    return static_cast<uint32_t>(std::ranges::lower_bound(blocks(), block) - blocks().begin());
  }
  bool has_at(uint32_t place, uint32_t block) const {
    return place < size_ && block_array()[place] == block;
  }
  Value find(uint32_t block, Value none) const {
    const uint32_t place = place_of(block);
    return has_at(place, block) ? memory_[place] : none;
  }

  void reserve(uint32_t count) {
    if (count > capacity_) resize_memory(count);
  }
  void replace(uint32_t place, Value value) { memory_[place] = value; }
  void insert(uint32_t place, uint32_t block, Value value) {
    if (size_ == capacity_) resize_memory(size_ + 1 + std::min(size_ / 4, 32));
    shift(place, place + 1);
    memory_[place] = value;
    block_array()[place] = static_cast<uint16_t>(block);
    size_++;
  }
  void erase(uint32_t place) {
    shift(place + 1, place);
    size_--;
    if (size_ == 0)
      *this = {};
    else if (size_ < capacity_ / 2)
      resize_memory(size_);
  }

 private:
  // Allocators hand out multiples of 16 bytes.
  static uint32_t bytes_for(uint32_t count) { return (count * entry_bytes + 15) / 16 * 16; }
  uint16_t* block_array() const { return reinterpret_cast<uint16_t*>(memory_.get() + capacity_); }
  void shift(uint32_t from, uint32_t to) {
    std::memmove(memory_.get() + to, memory_.get() + from, (size_ - from) * sizeof(Value));
    std::memmove(block_array() + to, block_array() + from, (size_ - from) * sizeof(uint16_t));
  }
  void resize_memory(uint32_t count) {
    BlockList other;
    other.memory_ = std::make_unique_for_overwrite<Value[]>(bytes_for(count) / sizeof(Value));
    other.capacity_ = static_cast<uint16_t>(bytes_for(count) / entry_bytes);
    other.size_ = size_;
    std::ranges::copy(values(), other.memory_.get());
    std::ranges::copy(blocks(), other.block_array());
    *this = std::move(other);
  }

  std::unique_ptr<Value[]> memory_;  // `capacity_` values, then as many block numbers
  uint16_t size_ = 0, capacity_ = 0;
};

}  // namespace sp::store
