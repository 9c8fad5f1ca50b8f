// Fault sets: what fails together, and so is to hold one copy of a set at the most. Pure.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

// What may fail together with this disk: the fault set of its node, or the node itself, by a name
// that people cannot give.
std::string fault_set_of(const Map& map, DiskId disk);
// Two of these disks are in one fault set.
bool is_crowded(const Map& map, const std::vector<DiskId>& disks);

}  // namespace sp::map
