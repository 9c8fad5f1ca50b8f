// Where the columns of a coded group belong (map/coding.h). Pure; the same on every node, and what
// it has found it finds again.
//
// A new band takes its leaders from the copies that its sets have, so that roles move and hardly
// any data. Afterwards a column moves when its disk may not have it, when it shares a fault set and
// need not, or when its disk has far more than its weight gives it; for that last reason only to a
// fault set that no other column of the band is in. Placement (map/placement.h) then puts each set
// around its leader.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/map/placement.h"

namespace sp::map {

// From here on, no columns exchange their fault sets, which would crowd the band meanwhile.
constexpr uint32_t level_of_untangled_columns = 12;

struct Leads {
  std::vector<std::vector<DiskId>> wanted;  // by band and position; 0: there is no disk
  std::string warning;                      // columns share a fault set; empty when all is well
};

// `sets`: the targets, by index. `back`: a disk whose draining was cancelled; it keeps the columns
// that have not left it, as one does whose draining is paused. `only_to`, unless it is 0: no other
// disk gets columns for the sake of weights.
Leads lead(const Map& map, const Coding& coding, const std::vector<PlacementDisk>& disks,
           const std::vector<std::vector<DiskId>>& sets, DiskId back = 0, DiskId only_to = 0);

}  // namespace sp::map
