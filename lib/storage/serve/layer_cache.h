// LayerCache: what the primaries of one disk remember about objects of layers, within one budget.
// Entries are evicted one by one, by the clock algorithm, and only in put(). No call takes long,
// however large the cache is. A value.
#pragma once
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "platform/base/ids.h"

namespace sp::serve {

struct LayerKey {
  uint64_t owner = 0;  // one primary in one epoch
  uint32_t index = 0;
  VolumeId layer = 0;
  auto operator<=>(const LayerKey&) const = default;
};

template <class Value>
class LayerCache {
 public:
  LayerCache(uint64_t bytes_max, size_t count_max) : bytes_max_(bytes_max), count_max_(count_max) {}

  uint64_t bytes() const { return bytes_; }
  bool is_full() const {
    return bytes_ >= bytes_max_ - bytes_max_ / 64 || entries_.size() >= count_max_;
  }

  const Value* find(const LayerKey& key) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return nullptr;
    found->second.was_used = true;
    return &found->second.value;
  }

  // Each call also looks at two other entries, and drops them if is_deleted(layer).
  template <class IsDeleted>
  const Value& put(const LayerKey& key, Value value, size_t heap_bytes, IsDeleted is_deleted) {
    erase(key);
    for (int i = 0; i < 2 && !entries_.empty(); ++i)
      if (const auto at = advance(sweep_); is_deleted(at->first.layer)) drop(at);
    const auto bytes = static_cast<uint32_t>(entry_bytes + heap_bytes);
    for (size_t steps = 0;
         !entries_.empty() && (bytes_ + bytes > bytes_max_ || entries_.size() >= count_max_);
         ++steps) {
      const auto at = advance(hand_);
      if (!std::exchange(at->second.was_used, false) || steps >= steps_max) drop(at);
    }
    bytes_ += bytes;
    return entries_.emplace(key, Entry{std::move(value), bytes}).first->second.value;
  }

  void erase(const LayerKey& key) { erase_range(key, key); }
  void erase_index(uint64_t owner, uint32_t index) {
    erase_range({owner, index, 0}, {owner, index, ~VolumeId{0}});
  }
  // The owner is never used again. Calls of free_retired() free what is too much for this one.
  void retire(uint64_t owner) {
    retired_.push_back(owner);
    free_retired();
  }
  void free_retired() {
    if (retired_.empty()) return;
    auto at = entries_.lower_bound({retired_.back(), 0, 0});
    for (size_t steps = 0; at != entries_.end() && at->first.owner == retired_.back();
         at = drop(at))
      if (++steps > steps_max) return;
    retired_.pop_back();
  }

 private:
  struct Entry {
    Value value;
    uint32_t bytes = 0;
    bool was_used = true;
  };
  using Entries = std::map<LayerKey, Entry>;
  using Iterator = typename Entries::iterator;
  static constexpr size_t steps_max = 256;
  static constexpr size_t entry_bytes = sizeof(LayerKey) + sizeof(Entry) + 48;  // with its node

  Iterator advance(LayerKey& cursor) {
    auto at = entries_.upper_bound(cursor);
    if (at == entries_.end()) at = entries_.begin();
    cursor = at->first;
    return at;
  }
  Iterator drop(Iterator at) {
    bytes_ -= at->second.bytes;
    return entries_.erase(at);
  }
  void erase_range(const LayerKey& first, const LayerKey& last) {
    for (auto at = entries_.lower_bound(first); at != entries_.end() && !(last < at->first);)
      at = drop(at);
  }

  Entries entries_;
  std::vector<uint64_t> retired_;
  LayerKey hand_, sweep_;
  uint64_t bytes_ = 0, bytes_max_;
  size_t count_max_;
};

}  // namespace sp::serve
