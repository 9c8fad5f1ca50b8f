// How a Store is opened, and what it says of its size. Plain values.
#pragma once
#include <cstdint>

#include "platform/base/limits.h"
#include "platform/base/versions.h"
#include "platform/io/clock.h"
#include "storage/store/bounds.h"

namespace sp::store {

struct Space {
  uint64_t blocks_total = 0, blocks_used = 0;    // used: also by writes that were only just given
  uint64_t objects_total = 0, objects_used = 0;  // used: hold blocks
  uint64_t objects_discarded = 0;                // hold none: discards are remembered there
  uint64_t log_bytes = 0, tombstone_bytes = 0;   // of the log, and what discards take of it
  uint64_t blocks_undecided = 0;                 // of blocks_used
};

// Whether the checksums of a set's blocks are kept in memory, for Store::read_by_sums.
enum class KeepSums : uint8_t {
  no,
  yes,
  with_versions,  // for objects whose blocks all have one version, as those of columns do
  where_read,     // only for objects that are read, and within a third of the memory
};

struct Stats {
  uint64_t blocks_total = 0;  // data slots for users and reserve together
  uint64_t blocks_used = 0;
  uint64_t blocks_free = 0;  // at rest: all that are not used
  uint64_t objects_total = 0;
  uint64_t objects_used = 0;
  uint64_t log_pages_total = 0;
  uint64_t memory_bytes = 0;          // what index and caches take
  uint64_t table_bytes = 0;           // of it: slot table entries, see Options::table_bytes_max
  uint64_t sums_bytes = 0;            // of it: checksums in use, see Options::sums_bytes_per_tib
  uint64_t reads_without_sums = 0;    // calls of read_by_sums that had to read the slot table
  uint64_t device_bytes_written = 0;  // data and metadata, since open: for amplification
  uint64_t calls_open = 0;            // reads and changes that have not completed
};

// Since the disk was opened.
struct WriteCounts {
  uint64_t rounds = 0;
  uint64_t rounds_of_one_command = 0;
  uint64_t bytes_discarded = 0;  // of free space
};

// What the drive has confirmed. A position grows with each record of the log. So a drive that
// keeps its word is opened at no less than each `durable_to` of its earlier sessions.
struct LogMarks {
  uint32_t session = 0;   // counts the openings of the disk for writing
  int64_t opened_ns = 0;  // by the host's clock
  uint64_t opened_at = 0, durable_to = 0;
  uint64_t rounds = 0, round_ns = 0, round_bytes = 0;  // since the opening, of durable rounds
};

// One step of Store::pack.
struct PackRequest {
  uint32_t step_blocks = limits::io_blocks_max;  // about so many are read, or written
  uint32_t batch_blocks = 1024;                  // about so many are read before any is written
  uint32_t breaks_min = scattered_breaks;        // of a group that is packed
  bool begins_forced_pass = false;               // which also packs what was just written
};

struct PackCounts {
  uint64_t breaks = 0;  // of all objects now, see store/block_map.h
  // Since the disk was opened.
  uint64_t blocks_moved = 0;
  uint64_t calls = 0;  // reads and changes
  uint64_t removals =
      0;  // rises when a removed volume loses blocks, or may have before the opening
};

// The damaged metadata in spite of which a store opens, for reading only (store/damage.h).
enum class Tolerance : uint8_t { none, table_pages, all };

struct Options {
  bool verify_only = false;  // open read-only: nothing is written, not even recovery
                             // (sp-disk-check); what is decided then is seen, and not remembered
  bool ignore_saved_index = false;  // open as if there were none: by the whole table and log
  Tolerance tolerates = Tolerance::none;
  bool has_thin_objects = false;  // see Store::allow_thin_objects
  // As store/bounds.h and base/limits.h say, unless the simulator makes them small; never larger.
  uint32_t operations_kept_max = limits::set_undecided_max;  // of one set
  uint32_t round_pages_max = store::round_pages_max;         // at least 16, or what the log allows
  uint32_t round_blocks_max = store::round_blocks_max;
  uint32_t removal_blocks_max = store::removal_blocks_max;
  uint32_t home_batch_pages = store::home_batch_pages;
  uint32_t index_turn_objects = store::index_turn_objects;
  uint32_t ahead_blocks_min = store::ahead_blocks_min;
  io::Duration lazy_delay = store::lazy_delay;
  uint32_t discard_stretch_slots = store::discard_stretch_slots;
  io::Duration discard_delay = store::discard_delay;
  uint16_t disk_minor_newest = Versions().disk_minor_newest;
  uint32_t free_cells_percent = store::free_cells_percent;  // up to 100 in the simulator
  // Of slot table entries in memory; as large as the administrator says (sp.toml, table_memory).
  uint64_t table_bytes_max = store::table_bytes_max;
  uint64_t sums_bytes_per_tib = store::sums_bytes_per_tib;  // likewise: sums_memory
};

}  // namespace sp::store
