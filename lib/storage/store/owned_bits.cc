#include "storage/store/owned_bits.h"

#include "storage/disk/state_copy.h"

namespace sp::store {

namespace {

constexpr uint32_t bit_pages_per_chunk = disk::index_chunk_bytes / disk::table_page_bytes;

uint32_t chunks_of_bit_pages(uint32_t pages) {
  return (pages + bit_pages_per_chunk - 1) / bit_pages_per_chunk;
}

uint32_t chunks_before_state(const disk::Layout& layout) {
  return static_cast<uint32_t>(disk::index_chunk_count(layout) -
                               disk::state_bytes_in_index_home(layout) / disk::index_chunk_bytes);
}

}  // namespace

uint32_t bit_page_count(const disk::Layout& layout) {
  const auto pages = static_cast<uint32_t>(
      (disk::table_page_count(layout) + table_pages_per_bit_page - 1) / table_pages_per_bit_page);
  return chunks_of_bit_pages(pages) < chunks_before_state(layout) ? pages : 0;
}

bool has_owned_bits(const disk::Superblock& superblock) {
  return superblock.minor >= owned_bits_minor_least && bit_page_count(superblock.layout) != 0;
}

uint32_t announced_page_count(const disk::Superblock& superblock) {
  return static_cast<uint32_t>(disk::table_page_count(superblock.layout)) +
         (has_owned_bits(superblock) ? bit_page_count(superblock.layout) : 0);
}

uint32_t index_chunks_max(const disk::Layout& layout, bool with_owned_bits) {
  return chunks_before_state(layout) -
         (with_owned_bits ? chunks_of_bit_pages(bit_page_count(layout)) : 0);
}

uint64_t bit_home_offset(const disk::Layout& layout, uint32_t number, uint64_t sequence) {
  return layout.index_offset + (sequence % 2) * (layout.index_bytes / 2) +
         uint64_t{index_chunks_max(layout, true)} * disk::index_chunk_bytes +
         uint64_t{number} * disk::table_page_bytes;
}

std::string home_page_name(const disk::Layout& layout, uint32_t page) {
  const uint64_t table_pages = disk::table_page_count(layout);
  return page < table_pages ? "table page " + std::to_string(page)
                            : "bit page " + std::to_string(page - table_pages);
}

void BitImages::put(uint32_t number, Bytes bits) {
  if (images_.size() <= number) images_.resize(size_t{number} + 1);
  images_[number].assign(bits.begin(), bits.end());
}

bool BitImages::test(uint32_t slot) const {
  const uint32_t number = slot / slots_per_bit_page, bit = slot % slots_per_bit_page;
  if (number >= images_.size() || images_[number].empty()) return true;
  return (images_[number][bit / 8] >> (bit % 8) & std::byte{1}) != std::byte{0};
}

}  // namespace sp::store
