// State copy: each disk keeps what the cluster has agreed on, so that names, sizes, layers and disk
// sets can be found by the disks alone when every beacon is lost. It also says under which state
// the disk served last (map/era.h), and what its server wants to remember of the disk itself.
//
// Two homes are written in turn: one is always whole. From minor 3 on, a journal of changes follows
// the whole copy in its home. A disk of minor 1 has no room for any. Anybody may write there
// (disk/state_writer.h); who reads believes a copy only by its checksums. Layout:
// sp-disk-format(5), "Copy of the agreed state".
#pragma once
#include <cstdint>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/callback.h"
#include "platform/io/disk.h"
#include "storage/disk/superblock.h"

namespace sp::disk {

struct DiskNotes {                                 // of the disk, by its server
  int64_t scrub_begun_ms = 0, scrub_ended_ms = 0;  // the last scrub that was begun, and ended
  uint64_t scrub_at = 0;     // the slot at which the one that runs goes on; all ones: none
  uint64_t scrub_bytes = 0;  // read by it
  uint64_t scrubs_done = 0;  // the newest that was asked for and has ended: map::DiskCare::scrubs
  uint64_t errors = 0, blocks_repaired = 0, blocks_lost = 0;  // since counted_ms
  int64_t counted_ms = 0;
  uint64_t scrubs_begun = 0;  // as scrubs_done: the newest that has begun
  bool operator==(const DiskNotes&) const = default;
};

// What the head of a copy, or the newest record of its journal, says.
struct StateStamp {
  uint64_t sequence = 0;  // of the whole copies on this disk; the highest counts
  // As map::Mark.
  uint32_t incarnation = 0, era = 0;
  uint64_t era_id = 0, index = 0;
  int64_t written_ms = 0;
  DiskNotes notes;
  uint64_t nonce = 0;        // binds a journal to its copy; 0: this copy can have no journal
  VolumeId volume_last = 0;  // of the state; 0: not known
};

struct StateCopy : StateStamp {
  std::vector<std::byte> state;  // the whole copy, then its journal: for map::decode_kept
};

constexpr uint16_t state_journal_minor_least = 3;
constexpr uint64_t state_copy_head_bytes = 4096;
// Of one home, head included; 0: this disk has no room for any.
uint64_t state_home_bytes(const Layout& layout);
uint64_t state_home_offset(const Layout& layout, uint32_t home);
// How much of that is taken from a home of the saved index: all or nothing.
uint64_t state_bytes_in_index_home(const Layout& layout);

// The newest whole copy, with its journal up to the first record that is not whole.
// Code::not_found: there is none.
void read_state_copy(io::Disk& disk, const Superblock& superblock,
                     Callback<void(Result<StateCopy>)> done);

}  // namespace sp::disk
