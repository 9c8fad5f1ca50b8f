// The cluster's row changes with each new volume, snapshot and attachment, because it counts them.
// Few parts of a service care about that. Pure.
#pragma once
#include "cluster/map/map.h"

namespace sp::map {

// Equal but for the newest volume id and the newest generation.
bool has_same_settings(const Cluster& a, const Cluster& b);

}  // namespace sp::map
