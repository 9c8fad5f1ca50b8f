// PackedRows: encoded rows by id, at a cost of a few bytes beyond their own. Rows with neighbouring
// ids share one piece of memory. Thread rule: one thread.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/ids.h"

namespace sp::map {

class PackedRows {
 public:
  bool empty() const { return pages_.empty(); }
  size_t size() const;
  bool contains(VolumeId id) const;
  Bytes at(VolumeId id) const;  // valid until the next change
  // The lowest id above `after`, or the lowest of all.
  std::optional<VolumeId> next(std::optional<VolumeId> after) const;
  void add(VolumeId id, Bytes row);  // the id must be new
  bool erase(VolumeId id);           // false: there was no such row
  size_t heap_bytes() const;

 private:
  static constexpr VolumeId ids_per_page = 64;

  struct Page {
    uint64_t ids = 0;            // one bit for each row; never 0
    std::vector<uint32_t> ends;  // of the rows in `bytes`, in the order of their ids
    std::vector<std::byte> bytes;

    size_t rows_below(VolumeId id) const;
    uint32_t start_of(size_t index) const { return index == 0 ? 0 : ends[index - 1]; }
  };
  static uint64_t bit_of(VolumeId id) { return uint64_t{1} << (id % ids_per_page); }

  std::map<VolumeId, Page> pages_;  // by id / ids_per_page
};

}  // namespace sp::map
