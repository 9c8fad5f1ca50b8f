// Slot table: for every data slot who owns it, with which version and checksum, and which slots are
// free. Who owns a slot is known here of those whose entries are in memory (TablePages); that
// somebody does, of all.
//
// A slot is free, uncommitted (written or being written, its owner not yet decided and stable) or
// committed (part of what the table page says on the device). Page images hold committed entries
// only. A page is dirty from the lsn of the oldest log record whose effect its newest home lacks:
// the log's tail must not pass that lsn before the page was written home. Freeing has two steps:
// `clear` ends ownership, `release` lets the slot be allocated again; in between stand the readers.
// With owned bits (owned_bits.h) a page is a table page or a bit page: committing dirties one of
// each, clearing only the bit page. Pure memory, no I/O.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/ids.h"
#include "platform/base/result.h"
#include "storage/disk/superblock.h"
#include "storage/store/lsn_index.h"
#include "storage/store/owned_bits.h"
#include "storage/store/records.h"
#include "storage/store/slot_bits.h"
#include "storage/store/table_pages.h"

namespace sp::store {

struct TablePageHeader {
  uint64_t magic;
  uint64_t cluster;
  uint64_t uuid;
  uint64_t sequence;  // counts from 1; this home is number sequence % 2
  uint32_t page;
  uint32_t entries;
  uint64_t as_of;  // with owned bits: no change that it has was logged after this lsn; else 0
  uint64_t reserved;
  uint64_t crc;  // of the page with this field zero
};
static_assert(sizeof(TablePageHeader) == 64);
static_assert(sizeof(TablePageHeader) + disk::slots_per_table_page * sizeof(Descriptor) ==
              disk::table_page_bytes);
static_assert(sizeof(TablePageHeader) + slots_per_bit_page / 8 == disk::table_page_bytes);
constexpr uint64_t table_page_magic = 0x313042415450532f;  // "/SPTAB01"

// A whole home. Code::not_found: never written in this life of the disk; Code::damaged: broken, or
// the page of another place.
struct TableHome {
  uint64_t sequence = 0;
  Bytes entries;  // of a bit page: its bits
  uint64_t as_of = 0;
  Descriptor at(size_t index) const {
    return load<Descriptor>(entries.subspan(index * sizeof(Descriptor)));
  }
};
Result<TableHome> open_table_home(Bytes page, const disk::Superblock& superblock,
                                  uint32_t page_number);
uint64_t table_home_offset(const disk::Layout& layout, uint32_t page_number, uint64_t sequence);

// A *cell* is so many aligned slots: one word of the free bits.
constexpr uint32_t cell_slots = 64;

class SlotTable {
 public:
  SlotTable(const disk::Superblock& superblock, size_t pages_bytes_max);

  uint32_t slot_count() const { return slot_count_; }
  uint32_t table_page_count() const { return table_pages_; }
  // Also the bit pages that the layout has room for, used or not.
  uint32_t page_count() const { return static_cast<uint32_t>(sequences_.size()); }
  static uint32_t page_of(uint32_t slot) { return slot / disk::slots_per_table_page; }
  uint64_t slot_offset(uint32_t slot) const {
    return superblock_.layout.data_offset + uint64_t{slot} * 4096;
  }
  bool owned(uint32_t slot) const { return owned_.test(slot); }
  // Null when its entry is not in memory. Of a slot that is nobody's: the last owner, as long as it
  // is not free.
  const Descriptor* find(uint32_t slot) const { return pages_.find(slot); }
  const Descriptor& descriptor(uint32_t slot) const;  // of an owned slot, in memory
  // Blocks without content, by slot.
  const std::map<uint32_t, Descriptor>& lost() const { return lost_; }

  // owned bits
  bool uses_owned_bits() const { return uses_owned_bits_; }
  // Both superblocks say minor 3, durably, and no index is being saved. Does nothing where the
  // layout has no room for bit pages.
  void use_owned_bits() { uses_owned_bits_ = page_count() > table_pages_; }
  bool is_bit_page(uint32_t page) const { return page >= table_pages_; }
  // The page that says whether the slot is somebody's: its bit page, or else its table page.
  uint32_t owning_page_of(uint32_t slot) const {
    return uses_owned_bits_ ? table_pages_ + slot / slots_per_bit_page : page_of(slot);
  }

  // ownership
  void claim(uint32_t slot, const Descriptor& owner);  // free -> uncommitted
  void set_version(uint32_t slot, Version version);    // of one that is uncommitted
  void commit(uint32_t slot, uint64_t lsn);  // uncommitted -> committed, page dirty since lsn
  void clear(uint32_t slot,
             uint64_t lsn);  // -> nobody's; page dirty since lsn if the entry was committed

  // allocation. Successive calls give adjacent slots where the device allows.
  std::optional<uint32_t> allocate();
  // Appends so many slots, which are free. Many of them get whole cells where they would else be
  // scattered.
  void allocate(size_t count, std::vector<uint32_t>& slots);
  // Appends up to cell_slots adjacent slots of one cell. False: no cell is free.
  bool allocate_in_cell(uint32_t count, std::vector<uint32_t>& slots);
  uint32_t free_cells() const { return free_cell_count_; }
  uint64_t free_bits(uint32_t cell) const { return free_.word(cell); }
  void take(uint32_t slot);  // this free one
  void release(uint32_t slot);
  // The allocator goes past so many slots from its next free one on, without taking them: the first
  // one and the end. Fewer at the end of the disk, none when nothing is free.
  std::pair<uint32_t, uint32_t> pass(uint32_t count);
  // These return `end` if there is none.
  uint32_t next_free(uint32_t from, uint32_t end) const { return free_.next_set(from, end); }
  uint32_t next_owned(uint32_t from, uint32_t end) const { return owned_.next_set(from, end); }
  bool all_free(uint32_t first, uint32_t end) const;
  uint32_t free_count() const { return free_count_; }
  bool is_free(uint32_t slot) const { return free_.test(slot); }
  void rebuild_free();  // after recovery: what has no owner is free

  // homes
  struct PageState {
    uint64_t sequence = 0;     // newest image that was, or may have been, written home
    uint64_t dirty_since = 0;  // 0: clean
    uint64_t intent_lsn = 0;   // the log record that vouches for `sequence`
    bool intent_open = false;  // logged, its image not yet durable
  };
  PageState state(uint32_t page) const {
    return {sequence(page), dirty_.at(page), intents_.at(page), open_[page]};
  }
  // The newest image that is on the device for sure; 0: none.
  uint64_t durable_sequence(uint32_t page) const { return sequence(page) - (open_[page] ? 1 : 0); }
  const LsnIndex& dirty() const { return dirty_; }
  const LsnIndex& intents() const { return intents_; }
  void mark_dirty(uint32_t page, uint64_t lsn);
  // An intent was logged at lsn. `opens`: for a new image (sequence + 1, returned by next_sequence
  // before); otherwise the old one said again.
  uint64_t next_sequence(uint32_t page) const;
  void set_intent(uint32_t page, uint64_t lsn, bool opens);
  // The image to be written home, with the page's newest sequence; the page, which is whole, is
  // clean from here on.
  void take_image(uint32_t page, MutableBytes out);
  void seal_image(uint32_t page, uint64_t sequence, MutableBytes out) const;  // adds the header
  void home_written(uint32_t page);

  // entries in memory
  TablePages& pages() { return pages_; }
  const TablePages& pages() const { return pages_; }

  // recovery
  void load_entry(uint32_t slot, const Descriptor& entry);  // committed, as found at home
  bool own(uint32_t slot) { return owned_.set(slot); }      // false: it is somebody's
  void own_soon(uint32_t slot) const { owned_.prefetch(slot); }
  void load_lost(uint32_t slot, const Descriptor& entry) { lost_[slot] = entry; }
  void load_page_state(uint32_t page, uint64_t sequence, uint64_t intent_lsn);

  uint64_t memory_bytes() const;

 private:
  uint32_t free_at_cursor() const;
  uint64_t sequence(uint32_t page) const;
  void set_sequence(uint32_t page, uint64_t sequence);
  void put_entries(uint32_t page, MutableBytes out);
  void put_bits(uint32_t number, MutableBytes out) const;

  disk::Superblock superblock_;
  uint32_t slot_count_, table_pages_;
  bool uses_owned_bits_;
  uint64_t newest_lsn_ = 0;  // of all changes and intents
  TablePages pages_;
  std::vector<uint32_t> sequences_;              // their lower halves
  std::map<uint32_t, uint32_t> sequences_high_;  // by page, where they are not 0: hardly ever
  LsnIndex dirty_, intents_;
  std::vector<bool> open_;
  std::vector<uint8_t> uncommitted_;  // slots of each table page
  std::map<uint32_t, Descriptor> lost_;

  SlotBits owned_, free_;
  std::vector<uint64_t> summary_;  // bit per 64 slots of which one is free
  uint32_t free_count_ = 0;
  uint32_t cursor_ = 0;
  SlotBits free_cells_;  // bit per cell that is wholly free
  uint32_t free_cell_count_ = 0;
  uint32_t cell_cursor_ = 0;  // the slot after the last one of allocate_in_cell
};

}  // namespace sp::store
