// Complete copies: which disks hold everything that was acknowledged of a set, as far as the newest
// state and the disks themselves tell. Pure. See map/set_rules.h for the words.
//
// The state may be a little older than the disks: what was agreed in the last second need not be on
// any of them. A copy writes down the epoch before it takes part in it. So:
//  - No disk knows a newer epoch than the state: the state is right about the base. Of it go copies
//    that say themselves that they recover, or that lack the epoch in which they are said to have
//    acted: those are older than they should be. An epoch that was not activated may have been
//    since. Whoever does not act in it is complete only if nothing can have been decided without
//    it: when too few act, or one of them has not begun.
//  - Disks know a newer epoch: those that have begun it, and do not recover, act in it, but for one
//    case. A copy whose recovery has just ended says so before it is counted; when the set changes
//    in that moment it misses what is written until its recovery begins anew. Then it lacks the
//    newest write that another one has. So only those with the newest write are taken. One that
//    merely missed a write that nobody acknowledged recovers, which costs little.
#pragma once
#include <map>
#include <vector>

#include "rescue/rebuild/evidence.h"

namespace sp::rescue {

using Copies = std::map<DiskId, SetFacts>;  // of the disks that are here; epoch 0: no record

struct Complete {
  std::vector<DiskId> disks;  // never empty
  bool known = true;          // false: none is known to be; these may be
};
Complete complete_copies(const map::DiskSet& row, uint32_t min_copies, const Copies& here);

}  // namespace sp::rescue
