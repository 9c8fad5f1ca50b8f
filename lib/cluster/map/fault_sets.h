// Fault sets: what fails together, and so is to hold one copy of a set at the most. Pure.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

// From this level on, each drive is a fault set while all disks are on one node. A set also uses
// all fault sets and nodes that it can before one of them gets a further copy.
constexpr uint32_t level_of_small_clusters = 12;
bool are_drives_fault_sets(const Map& map);
// The first disk of the drive that has this disk, in a cluster of one server. A drive without a
// serial number has one disk.
DiskId drive_of(const Map& map, DiskId disk);

// The fault set of the disk's node, or the node itself, by a name that people cannot give.
std::string node_fault_set_of(const Map& map, DiskId disk);
// What may fail together with this disk: that, or its drive.
std::string fault_set_of(const Map& map, DiskId disk);
// Two of these disks are in one fault set.
bool is_crowded(const Map& map, const std::vector<DiskId>& disks);

}  // namespace sp::map
