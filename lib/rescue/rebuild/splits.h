// Splits in a rebuild of the state: disks may have split sets that the state has not, and a disk
// may have missed splits. Pure.
#pragma once
#include <map>
#include <vector>

#include "rescue/rebuild/rebuild.h"

namespace sp::rescue {

// Splits the sets of the map as far as any of the disks has.
Result<std::vector<Remark>> split_as_disks_have(map::Map& map,
                                                const std::map<DiskId, const Source*>& disks);

// The sets of the map of which this is a copy.
std::vector<SetId> sets_within(const map::Map& map, const SetFacts& copy);

}  // namespace sp::rescue
