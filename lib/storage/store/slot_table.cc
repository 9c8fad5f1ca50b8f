#include "storage/store/slot_table.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstring>

#include "platform/base/checksum.h"
#include "platform/base/planted.h"

namespace sp::store {

namespace {

constexpr uint32_t per_page = disk::slots_per_table_page;

uint64_t home_crc(Bytes page) {
  constexpr uint64_t zero = 0;
  constexpr size_t at = offsetof(TablePageHeader, crc);
  const uint64_t head = crc64(struct_bytes(zero), crc64(page.first(at)));
  return crc64(page.subspan(at + sizeof zero), head);
}

}  // namespace

Result<TableHome> open_table_home(Bytes page, const disk::Superblock& superblock,
                                  uint32_t page_number) {
  SP_ASSERT_OP(page.size(), ==, disk::table_page_bytes);
  const auto header = load<TablePageHeader>(page);
  const bool of_bits = page_number >= disk::table_page_count(superblock.layout);
  if (header.magic != (of_bits ? bit_page_magic : table_page_magic) ||
      header.cluster != superblock.cluster || header.uuid != superblock.uuid)
    return Error(Code::not_found, "no table page of this disk");
  if (header.crc != home_crc(page))
    return Error(Code::damaged, "a table page whose checksum does not match");
  const bool here = header.page == page_number || SP_PLANTED_BUG(store_takes_pages_of_other_places);
  if (!here || header.sequence == 0 || header.entries != (of_bits ? slots_per_bit_page : per_page))
    return Error(Code::damaged, "a table page in the wrong place");
  return TableHome{header.sequence, page.subspan(sizeof header), header.as_of};
}

uint64_t table_home_offset(const disk::Layout& layout, uint32_t page_number, uint64_t sequence) {
  if (const auto pages = static_cast<uint32_t>(disk::table_page_count(layout));
      page_number >= pages)
    return bit_home_offset(layout, page_number - pages, sequence);
  return layout.table_offset + (sequence % 2) * (layout.table_bytes / 2) +
         uint64_t{page_number} * disk::table_page_bytes;
}

SlotTable::SlotTable(const disk::Superblock& superblock, size_t pages_bytes_max)
    : superblock_(superblock),
      slot_count_(static_cast<uint32_t>(disk::slot_count(superblock.layout))),
      table_pages_(static_cast<uint32_t>(disk::table_page_count(superblock.layout))),
      uses_owned_bits_(has_owned_bits(superblock)),
      // A bit page has no entries, but may be pinned with others.
      pages_(table_pages_ + bit_page_count(superblock.layout), pages_bytes_max),
      sequences_(table_pages_ + bit_page_count(superblock.layout)),
      dirty_(page_count()),
      intents_(page_count()),
      open_(page_count()),
      uncommitted_(table_pages_),
      owned_(slot_count_),
      free_(slot_count_),
      free_cells_(slot_count_ / cell_slots) {}

const Descriptor& SlotTable::descriptor(uint32_t slot) const {
  SP_ASSERT_OP(slot, <, slot_count_);
  const Descriptor* const entry = pages_.find(slot);
  SP_ASSERT(entry != nullptr && owned(slot));
  return *entry;
}

void SlotTable::claim(uint32_t slot, const Descriptor& owner) {
  SP_ASSERT_OP(slot, <, slot_count_);
  SP_ASSERT(!owned(slot));
  Descriptor entry = owner;
  entry.block_and_flags |= Descriptor::flag_used | Descriptor::flag_uncommitted;
  pages_.put(slot, entry);
  uncommitted_[page_of(slot)]++;
  owned_.set(slot);
  if (entry.lost()) lost_.emplace(slot, entry);
}

void SlotTable::set_version(uint32_t slot, Version version) {
  Descriptor* const entry = pages_.find(slot);
  SP_ASSERT(entry != nullptr && owned(slot) && entry->uncommitted());
  entry->version = version.packed();
}

void SlotTable::commit(uint32_t slot, uint64_t lsn) {
  Descriptor* const entry = pages_.find(slot);
  SP_ASSERT(entry != nullptr && owned(slot) && entry->uncommitted());
  entry->block_and_flags &= static_cast<uint16_t>(~Descriptor::flag_uncommitted);
  uncommitted_[page_of(slot)]--;
  if (entry->lost()) lost_[slot] = *entry;
  mark_dirty(page_of(slot), lsn);
  if (!SP_PLANTED_BUG(store_commits_without_bit)) mark_dirty(owning_page_of(slot), lsn);
}

void SlotTable::clear(uint32_t slot, uint64_t lsn) {
  SP_ASSERT(owned(slot));
  // One that is not committed is always here. The count saves two cache misses for an old block.
  const Descriptor* const entry = uncommitted_[page_of(slot)] == 0 ? nullptr : pages_.find(slot);
  if (entry == nullptr || !entry->uncommitted()) {
    if (!SP_PLANTED_BUG(store_frees_without_bit)) mark_dirty(owning_page_of(slot), lsn);
  } else {
    pages_.drop_fresh(slot);
    uncommitted_[page_of(slot)]--;
  }
  if (!lost_.empty()) lost_.erase(slot);
  owned_.clear(slot);
}

uint32_t SlotTable::free_at_cursor() const {
  // The rest of the cursor's word, then the next word that has one, by the summary; at most one
  // lap.
  size_t word = cursor_ / 64;
  uint64_t bits = word < free_.words() ? free_.word(word) & (~uint64_t{0} << (cursor_ % 64)) : 0;
  if (bits == 0) {
    size_t at = (word + 1) / 64;
    uint64_t words = at < summary_.size() ? summary_[at] & (~uint64_t{0} << ((word + 1) % 64)) : 0;
    for (size_t looked = 0; words == 0; looked++) {
      SP_ASSERT_OP(looked, <=, summary_.size() + 1);
      if (++at >= summary_.size()) at = 0;
      words = summary_[at];
    }
    word = at * 64 + static_cast<size_t>(std::countr_zero(words));
    bits = free_.word(word);
  }
  return static_cast<uint32_t>(word * 64 + static_cast<size_t>(std::countr_zero(bits)));
}

std::optional<uint32_t> SlotTable::allocate() {
  if (free_count_ == 0) return std::nullopt;
  const uint32_t slot = free_at_cursor();
  take(slot);
  cursor_ = slot + 1;
  return slot;
}

void SlotTable::allocate(size_t count, std::vector<uint32_t>& slots) {
  SP_ASSERT_OP(count, <=, free_count_);
  for (size_t left = count; left > 0;) {
    const auto piece = static_cast<uint32_t>(std::min<size_t>(left, cell_slots));
    left -= piece;
    if (count >= adjacent_blocks_min) {
      const uint32_t next = free_at_cursor();
      const bool is_adjacent = all_free(next, next + std::min(piece, slot_count_ - next));
      if (!is_adjacent && allocate_in_cell(piece, slots)) continue;
    }
    for (uint32_t i = 0; i < piece; i++) slots.push_back(*allocate());
  }
}

bool SlotTable::allocate_in_cell(uint32_t count, std::vector<uint32_t>& slots) {
  const uint32_t used = cell_cursor_ % cell_slots;
  if (used == 0 || used + count > cell_slots || !all_free(cell_cursor_, cell_cursor_ + count)) {
    if (free_cell_count_ == 0) return false;
    const uint32_t cells = slot_count_ / cell_slots;
    const uint32_t ahead = free_cells_.next_set(cell_cursor_ / cell_slots, cells);
    cell_cursor_ = (ahead < cells ? ahead : free_cells_.next_set(0, cells)) * cell_slots;
  }
  for (uint32_t i = 0; i < count; i++) take(slots.emplace_back(cell_cursor_++));
  return true;
}

void SlotTable::take(uint32_t slot) {
  if (free_bits(slot / cell_slots) == UINT64_MAX) {
    free_cells_.clear(slot / cell_slots);
    free_cell_count_--;
  }
  const bool was_free = free_.clear(slot);
  SP_ASSERT(was_free);
  const size_t word = slot / 64;
  if (free_.word(word) == 0) summary_[word / 64] &= ~(uint64_t{1} << (word % 64));
  free_count_--;
}

std::pair<uint32_t, uint32_t> SlotTable::pass(uint32_t count) {
  if (free_count_ == 0) return {0, 0};
  const uint32_t first = free_at_cursor();
  cursor_ = first + std::min(count, slot_count_ - first);
  return {first, cursor_};
}

bool SlotTable::all_free(uint32_t first, uint32_t end) const {
  for (uint64_t at = first; at < end; at = (at / 64 + 1) * 64) {
    const uint64_t in_use = ~free_.word(at / 64) >> (at % 64);
    if (in_use != 0) return at + std::countr_zero(in_use) >= end;
  }
  return true;
}

void SlotTable::release(uint32_t slot) {
  SP_ASSERT(!owned(slot));
  SP_ASSERT(!is_free(slot));
  free_.set(slot);
  summary_[slot / 4096] |= uint64_t{1} << (slot / 64 % 64);
  free_count_++;
  if (free_bits(slot / cell_slots) == UINT64_MAX) {
    free_cells_.set(slot / cell_slots);
    free_cell_count_++;
  }
}

void SlotTable::rebuild_free() {
  free_ = owned_.complement();
  free_count_ = slot_count_ - owned_.count();
  cursor_ = 0;
  summary_.assign((free_.words() + 63) / 64, 0);
  free_cells_ = SlotBits(slot_count_ / cell_slots, true);
  for (uint32_t word = 0; word < free_.words(); word++) {
    if (free_.word(word) != 0) summary_[word / 64] |= uint64_t{1} << (word % 64);
    if (free_.word(word) != UINT64_MAX && word < slot_count_ / cell_slots) free_cells_.clear(word);
  }
  free_cell_count_ = free_cells_.count();
}

void SlotTable::mark_dirty(uint32_t page, uint64_t lsn) {
  newest_lsn_ = std::max(newest_lsn_, lsn);
  const uint64_t since = dirty_.at(page);
  if (since == 0 || since > lsn) dirty_.set(page, lsn);
}

uint64_t SlotTable::sequence(uint32_t page) const {
  if (sequences_high_.empty()) return sequences_[page];
  const auto high = sequences_high_.find(page);
  return (high == sequences_high_.end() ? 0 : uint64_t{high->second} << 32) + sequences_[page];
}

void SlotTable::set_sequence(uint32_t page, uint64_t sequence) {
  sequences_[page] = static_cast<uint32_t>(sequence);
  if (const auto high = static_cast<uint32_t>(sequence >> 32); high != 0)
    sequences_high_[page] = high;
  else if (!sequences_high_.empty())
    sequences_high_.erase(page);
}

uint64_t SlotTable::next_sequence(uint32_t page) const {
  return sequence(page) + (SP_PLANTED_BUG(store_overwrites_valid_home) ? 2 : 1);
}

void SlotTable::set_intent(uint32_t page, uint64_t lsn, bool opens) {
  SP_ASSERT(!open_[page]);
  newest_lsn_ = std::max(newest_lsn_, lsn);
  intents_.set(page, lsn);
  if (!opens) return;
  set_sequence(page, next_sequence(page));
  open_[page] = true;
}

void SlotTable::take_image(uint32_t page, MutableBytes out) {
  SP_ASSERT(open_[page]);
  dirty_.clear(page);
  std::memset(out.data(), 0, disk::table_page_bytes);
  if (is_bit_page(page))
    put_bits(page - table_pages_, out.subspan(sizeof(TablePageHeader)));
  else
    put_entries(page, out.subspan(sizeof(TablePageHeader)));
  seal_image(page, sequence(page), out);
}

void SlotTable::seal_image(uint32_t page, uint64_t sequence, MutableBytes out) const {
  TablePageHeader header{};
  header.magic = is_bit_page(page) ? bit_page_magic : table_page_magic;
  header.cluster = superblock_.cluster;
  header.uuid = superblock_.uuid;
  header.sequence = sequence;
  header.page = page;
  header.entries = is_bit_page(page) ? slots_per_bit_page : per_page;
  header.as_of = uses_owned_bits_ ? newest_lsn_ : 0;
  std::memcpy(out.data(), &header, sizeof header);
  header.crc = home_crc(out.first(disk::table_page_bytes));
  std::memcpy(out.data(), &header, sizeof header);
}

void SlotTable::put_entries(uint32_t page, MutableBytes out) {
  SP_ASSERT(pages_.is_whole(page));
  pages_.begin_image(page);
  const uint32_t first = page * per_page;
  const uint32_t end = first + std::min(per_page, slot_count_ - first);
  for (uint32_t slot = first; slot < end; slot++) {
    if (!owned(slot)) continue;
    const Descriptor& entry = *pages_.find(slot);
    if (!entry.uncommitted())
      std::memcpy(out.data() + (slot - first) * sizeof entry, &entry, sizeof entry);
  }
}

// Without uncommitted slots: the table may still name their last owner, whom the bit would bring
// back when the write is dropped, or its round is torn.
void SlotTable::put_bits(uint32_t number, MutableBytes out) const {
  constexpr size_t words = slots_per_bit_page / 64;
  for (size_t i = 0; i < words && number * words + i < owned_.words(); i++) {
    const uint64_t word = owned_.word(number * words + i);
    std::memcpy(out.data() + i * sizeof word, &word, sizeof word);
  }
  if (SP_PLANTED_BUG(store_sets_bits_of_uncommitted)) return;
  const uint32_t first_page = number * table_pages_per_bit_page;
  const uint32_t end_page = std::min(first_page + table_pages_per_bit_page, table_pages_);
  for (uint32_t page = first_page; page < end_page; page++) {
    if (uncommitted_[page] == 0) continue;
    const uint32_t first = page * per_page;
    const uint32_t end = first + std::min(per_page, slot_count_ - first);
    for (uint32_t slot = first; slot < end; slot++) {
      const Descriptor* const entry = pages_.find(slot);
      if (entry == nullptr || !entry->uncommitted()) continue;
      const uint32_t bit = slot % slots_per_bit_page;
      out[bit / 8] &= ~(std::byte{1} << (bit % 8));
    }
  }
}

void SlotTable::home_written(uint32_t page) {
  open_[page] = false;
  pages_.end_image(page);
}

void SlotTable::load_entry(uint32_t slot, const Descriptor& entry) {
  owned_.set(slot);
  if (entry.lost()) lost_[slot] = entry;
}

void SlotTable::load_page_state(uint32_t page, uint64_t sequence, uint64_t intent_lsn) {
  set_sequence(page, sequence);
  intents_.set(page, intent_lsn);
}

uint64_t SlotTable::memory_bytes() const {
  return pages_.memory_bytes() + sequences_.size() * 4 + open_.size() / 8 + uncommitted_.size() +
         dirty_.memory_bytes() + intents_.memory_bytes() + owned_.memory_bytes() +
         free_.memory_bytes() + free_cells_.memory_bytes() + summary_.size() * 8 +
         lost_.size() * 80;
}

}  // namespace sp::store
