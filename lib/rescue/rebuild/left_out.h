// Disks that an earlier rebuild was made without, and that had served a little longer than the
// state which it found. Servers refuse them, because the rebuilt state never was what they know. A
// further rebuild takes them in. Pure.
//
// The earlier rebuild has skipped ids and epochs, so their numbers mean nothing else. But a copy on
// such a disk and the other copies of its set may each have writes that the other one lacks. So one
// side stays, and the other is filled anew: by a map::Loss of no layer.
#pragma once
#include <map>
#include <optional>
#include <set>

#include "rescue/rebuild/complete.h"
#include "rescue/rebuild/evidence.h"

namespace sp::rescue {

// Whether a mark that is not in the past of the state is at most a few changes beyond the state
// that one of its rebuilds began with.
bool was_left_out(const map::Map& state, const map::Mark& mark);

struct Reunion {
  DiskId winner = 0;  // one of `late` whose copy is the newest: it alone is complete
  // Else: copies of lower epochs than this have missed writes, and may have others. 0: none has.
  uint32_t stale_below = 0;
  DiskId equal = 0;  // another of `late` with the same writes as the winner: it keeps its data
};
// `here`: the copies of the set, as for complete_copies. None: no complete copy is here that those
// of `late` could be compared with.
std::optional<Reunion> reunite(const map::DiskSet& row, const Copies& here,
                               const std::set<DiskId>& late);

}  // namespace sp::rescue
