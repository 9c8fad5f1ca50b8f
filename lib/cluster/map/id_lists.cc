#include "cluster/map/id_lists.h"

#include <algorithm>

#include "platform/base/assert.h"

namespace sp::map {

std::span<const VolumeId> IdLists::Bucket::of(VolumeId key) const {
  const auto [first, last] = std::equal_range(keys.begin(), keys.end(), key);
  return {ids.data() + (first - keys.begin()), static_cast<size_t>(last - first)};
}

// Where the entry is, or belongs.
ptrdiff_t IdLists::Bucket::position(VolumeId key, VolumeId id) const {
  const std::span<const VolumeId> list = of(key);
  return std::lower_bound(list.data(), list.data() + list.size(), id) - ids.data();
}

std::span<const VolumeId> IdLists::of(VolumeId key) const {
  const auto bucket = buckets_.find(key % bucket_count);
  if (bucket == buckets_.end()) return {};
  return bucket->second.of(key);
}

void IdLists::add(VolumeId key, VolumeId id) {
  Bucket& bucket = buckets_[key % bucket_count];
  const ptrdiff_t position = bucket.position(key, id);
  bucket.keys.insert(bucket.keys.begin() + position, key);
  bucket.ids.insert(bucket.ids.begin() + position, id);
}

void IdLists::remove(VolumeId key, VolumeId id) {
  Bucket& bucket = buckets_.at(key % bucket_count);
  SP_ASSERT(std::ranges::binary_search(bucket.of(key), id));
  const ptrdiff_t position = bucket.position(key, id);
  bucket.keys.erase(bucket.keys.begin() + position);
  bucket.ids.erase(bucket.ids.begin() + position);
  if (bucket.keys.empty()) buckets_.erase(key % bucket_count);
}

size_t IdLists::heap_bytes() const {
  constexpr size_t tree_node_bytes = 32;
  size_t bytes = 0;
  for (const auto& bucket : buckets_) {
    bytes += tree_node_bytes + sizeof bucket +
             (bucket.second.keys.capacity() + bucket.second.ids.capacity()) * sizeof(VolumeId);
  }
  return bytes;
}

}  // namespace sp::map
