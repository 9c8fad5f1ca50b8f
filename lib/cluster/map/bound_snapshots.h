// Snapshots that are deleted with their last volume (map::with_last_child).
#pragma once
#include <set>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

// Those in the trash that come back with this volume or snapshot, if their names are free.
// Ascending.
std::vector<VolumeId> bound_in_trash(const Map& map, VolumeId volume);

// Those that will have a clone in another member when these volumes and snapshots have moved. A
// cluster counts only its own clones, so it would delete them too early.
std::set<VolumeId> bound_across_members(const Map& map, const std::set<VolumeId>& moving);

}  // namespace sp::map
