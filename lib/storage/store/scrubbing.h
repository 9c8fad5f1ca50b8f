// Scrubbing of a store's own metadata: the live log, the table pages, the bit pages and the saved
// index. Only an opening reads most of it, so damage would show on all disks at the same power
// loss.
//
// What is damaged is written again from memory. A table page that is not in memory fails the store
// (Store::has_failed_by_damage). Thread rule: the store's.
#pragma once
#include <cstdint>
#include <functional>

namespace sp::store {

class Store;

struct ScrubPlace {
  enum class Part : uint8_t { log, even_homes, odd_homes, saved_index, end };
  Part part = Part::log;
  uint64_t at = 0;       // an lsn, a page or a chunk
  uint64_t log_end = 0;  // of the moment when the pass began
};
using Scrubbed = std::function<void(ScrubPlace next)>;

// Verifies about so many pages. `done` runs when their repairs are durable, or the store has
// failed. It runs inside the call if nothing is left to read.
void scrub_metadata(Store& store, ScrubPlace from, uint32_t pages, Scrubbed done);
// The damaged pages that scrubbing and the opening have found since the last call.
uint32_t take_metadata_errors(Store& store);

}  // namespace sp::store
