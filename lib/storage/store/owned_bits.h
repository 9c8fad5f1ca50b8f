// Owned bits: on a disk of minor 3 an entry of the slot table counts only where the bit of its slot
// is set. So freeing a slot changes one bit, and its table page is neither read nor written.
//
// A *bit page* has the bits of 256 table pages. Bit pages are numbered behind the table pages, and
// are announced, written and found as those are. Their two homes lie in the two homes of the saved
// index, before the copy of the agreed state. A bit page that was never written is all ones: so a
// disk of minor 2 is a disk of minor 3 as it is. See sp-disk-format(5), "Slot table". Pure.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "platform/base/bytes.h"
#include "storage/disk/superblock.h"

namespace sp::store {

constexpr uint16_t owned_bits_minor_least = 3;
constexpr uint64_t bit_page_magic = 0x31304e574f50532f;  // "/SPOWN01"
constexpr uint32_t table_pages_per_bit_page = 256;
constexpr uint32_t slots_per_bit_page = table_pages_per_bit_page * disk::slots_per_table_page;

// Whatever the minor. 0: they would leave no chunk for the saved index, so the disk never has any.
uint32_t bit_page_count(const disk::Layout& layout);
bool has_owned_bits(const disk::Superblock& superblock);
// The pages that records of this disk may name: table pages, then bit pages if it has them.
uint32_t announced_page_count(const disk::Superblock& superblock);
// Chunks of one home that the saved index may fill.
uint32_t index_chunks_max(const disk::Layout& layout, bool with_owned_bits);
// `number` counts from the first bit page.
uint64_t bit_home_offset(const disk::Layout& layout, uint32_t number, uint64_t sequence);
// For messages: "table page 7", or "bit page 0".
std::string home_page_name(const disk::Layout& layout, uint32_t page);

// The bit pages as they were read from a device.
class BitImages {
 public:
  void put(uint32_t number, Bytes bits);
  bool test(uint32_t slot) const;  // true also where no image was put

 private:
  std::vector<std::vector<std::byte>> images_;  // by number
};

}  // namespace sp::store
