#include "cluster/map/packed_rows.h"

#include <bit>
#include <span>

#include "platform/base/assert.h"

namespace sp::map {

size_t PackedRows::Page::rows_below(VolumeId id) const {
  return static_cast<size_t>(std::popcount(ids & (bit_of(id) - 1)));
}

size_t PackedRows::size() const {
  size_t count = 0;
  for (const auto& [number, page] : pages_) count += page.ends.size();
  return count;
}

bool PackedRows::contains(VolumeId id) const {
  const auto page = pages_.find(id / ids_per_page);
  return page != pages_.end() && (page->second.ids & bit_of(id)) != 0;
}

Bytes PackedRows::at(VolumeId id) const {
  const Page& page = pages_.at(id / ids_per_page);
  SP_ASSERT((page.ids & bit_of(id)) != 0);
  const size_t index = page.rows_below(id);
  return Bytes(page.bytes).first(page.ends[index]).subspan(page.start_of(index));
}

std::optional<VolumeId> PackedRows::next(std::optional<VolumeId> after) const {
  const VolumeId first_page = after.value_or(0) / ids_per_page;
  const uint64_t passed = after ? bit_of(*after) | (bit_of(*after) - 1) : 0;
  for (auto page = pages_.lower_bound(first_page); page != pages_.end(); ++page) {
    const uint64_t ids = page->second.ids & ~(page->first == first_page ? passed : 0);
    if (ids != 0) return page->first * ids_per_page + static_cast<VolumeId>(std::countr_zero(ids));
  }
  return std::nullopt;
}

void PackedRows::add(VolumeId id, Bytes row) {
  Page& page = pages_[id / ids_per_page];
  SP_ASSERT((page.ids & bit_of(id)) == 0);
  const size_t index = page.rows_below(id);
  const uint32_t start = page.start_of(index);
  page.ids |= bit_of(id);
  page.bytes.reserve(page.bytes.size() + row.size());  // insert() would double the memory
  page.bytes.insert(page.bytes.begin() + start, row.begin(), row.end());
  page.ends.insert(page.ends.begin() + static_cast<ptrdiff_t>(index), start);
  for (uint32_t& end : std::span(page.ends).subspan(index))
    end += static_cast<uint32_t>(row.size());
}

bool PackedRows::erase(VolumeId id) {
  if (!contains(id)) return false;
  Page& page = pages_.at(id / ids_per_page);
  if (page.ids == bit_of(id)) {
    pages_.erase(id / ids_per_page);
    return true;
  }
  const size_t index = page.rows_below(id);
  const uint32_t start = page.start_of(index);
  const uint32_t size = page.ends[index] - start;
  page.ids &= ~bit_of(id);
  page.bytes.erase(page.bytes.begin() + start, page.bytes.begin() + start + size);
  page.ends.erase(page.ends.begin() + static_cast<ptrdiff_t>(index));
  for (uint32_t& end : std::span(page.ends).subspan(index)) end -= size;
  if (page.bytes.size() < page.bytes.capacity() / 2) {
    page.bytes.shrink_to_fit();
    page.ends.shrink_to_fit();
  }
  return true;
}

size_t PackedRows::heap_bytes() const {
  constexpr size_t tree_node_bytes = 32;
  size_t bytes = 0;
  for (const auto& page : pages_) {
    bytes += tree_node_bytes + sizeof page + page.second.bytes.capacity() +
             page.second.ends.capacity() * sizeof(uint32_t);
  }
  return bytes;
}

}  // namespace sp::map
