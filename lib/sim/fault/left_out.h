// A rebuild of the agreed state (sim/fault/rebirth.h) while some storage nodes are away. Their
// disks may be outdated, or may have the newest state and the newest writes. They come back later.
// If the cluster refuses them then, the state is rebuilt a second time, as sp-state(8) says.
//
// No acknowledged write may be lost in either of these cases:
//  - Fewer nodes are away than a write needs copies. Clients go on working in between.
//  - More are away, and nothing writes until all disks are back: no client, no erasure coding and
//    no deleted snapshot. They have had the time to store the state in which they took their last
//    writes.
#pragma once
#include <string>

#include "sim/cluster/cluster.h"

namespace sp::sim {

// What went wrong, or nothing; then everything runs.
std::string rebuild_with_nodes_away(Cluster& cluster, uint64_t seed);

}  // namespace sp::sim
