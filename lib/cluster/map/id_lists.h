// IdLists: for each id an ascending list of other ids. An entry takes 8 bytes, and a list has no
// memory of its own, because most lists have one entry. Thread rule: one thread.
#pragma once
#include <map>
#include <span>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

class IdLists {
 public:
  std::span<const VolumeId> of(VolumeId key) const;  // valid until the next change
  void add(VolumeId key, VolumeId id);               // the list must not have it
  void remove(VolumeId key, VolumeId id);            // the list must have it
  size_t heap_bytes() const;
  bool operator==(const IdLists&) const = default;

 private:
  // A prime, so that keys with a regular distance use all buckets.
  static constexpr VolumeId bucket_count = 1021;

  // Entry i is (keys[i], ids[i]). The entries ascend, and there is at least one.
  struct Bucket {
    std::vector<VolumeId> keys, ids;

    std::span<const VolumeId> of(VolumeId key) const;
    ptrdiff_t position(VolumeId key, VolumeId id) const;
    bool operator==(const Bucket&) const = default;
  };

  std::map<VolumeId, Bucket> buckets_;  // by key % bucket_count
};

}  // namespace sp::map
