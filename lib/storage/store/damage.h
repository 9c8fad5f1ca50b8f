// Damage: what a store lacks that was opened in spite of damaged metadata (Options::tolerates).
// Such a store is read-only, and a block that it does not show may exist nevertheless.
//
// An *orphan* is a slot that may hold a block, but whose table page or bit page is lost. A block
// that two copies both lack is an orphan on both, with the same content. So copies without a common
// orphan have all blocks between them. Plain values.
#pragma once
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "platform/base/result.h"
#include "platform/io/disk.h"
#include "storage/store/table_pages.h"

namespace sp::store {

class Store;

constexpr size_t orphans_read_max = 1 << 18;  // 1 GiB

struct Orphan {
  uint32_t slot = 0;
  std::optional<uint64_t> crc{};  // of its content; none: that could not be read
  Descriptor entry{};             // used only if its table page is intact
};

struct Damage {
  struct Page {
    uint32_t number = 0;
    uint64_t sequence = 0;  // that the log expects
  };
  Error error;  // with which an ordinary opening has failed
  std::vector<Page> lost_pages{};
  std::vector<Orphan> orphans{};  // ascending by slot
  bool may_be_outdated = false;   // also the blocks that it shows; only with Tolerance::all

  // Ascending. None: the content of some orphan is not known.
  std::optional<std::vector<uint64_t>> orphan_crcs() const;
};

// Where blocks lie that other copies show and this store does not.
struct Adoption {
  std::vector<Descriptor> owners;  // by orphan; not used: the slot is free
  std::vector<bool> is_explained;  // by orphan: it has the content of its owner
  bool fits = true;                // each block has a slot, if only with damaged content
};
Adoption adopt(const Damage& damage, std::span<const Descriptor> missing);

// Writes the lost pages with these owners, durably, and voids the saved index. The store has to be
// opened again afterwards. After a crash, each page is either restored or still lost.
void restore_pages(Store& store, std::span<const Descriptor> owners, io::DiskDone done);

// SetRecord::complete_to of an *outdated* copy. No write has these versions. Such a copy may lack
// any block, and may have blocks that were discarded or never decided.
constexpr Version complete_to_nothing = Version::from_packed(1);
constexpr Version complete_until_damage = Version::from_packed(2);  // it had missed little before
constexpr bool marks_outdated(Version complete_to) {
  return complete_to == complete_to_nothing || complete_to == complete_until_damage;
}
inline bool is_outdated(const SetRecord& record) {
  return record.recovering && marks_outdated(record.complete_to);
}

// What the caller knows better than a damaged log. The functions are used only inside the call.
struct Rewrite {
  std::vector<SetId> sets;                        // get a record even if nothing of them is left
  std::function<SetId(SetId, ObjectId)> set_of;   // from any set that has had the object
  std::function<SetRecord(SetRecord)> record_of;  // from the one found; its epoch is 0 if none was
  std::function<bool(SetId)> decides_all;         // and keeps its tombstones
};
// Makes what a store shows that was opened with Tolerance::all its intact content, durably. It
// forgets orphans, other tombstones and operations. The store has to be opened again afterwards.
// After a crash, the disk is either rewritten or has a damaged log.
void rewrite(Store& store, const Rewrite& how, io::DiskDone done);

}  // namespace sp::store
