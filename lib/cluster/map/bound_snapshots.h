// Snapshots that went into the trash with their last volume (map::with_last_child).
#pragma once
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

// Those that come back with this volume or snapshot, if their names are free. Ascending.
std::vector<VolumeId> bound_in_trash(const Map& map, VolumeId volume);

}  // namespace sp::map
