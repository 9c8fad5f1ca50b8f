// Sharers: hosts that have one volume attached for writing at the same time. Each owns some sectors
// of the same blocks, and all write or zero theirs at the same moments. A host must always read
// what it has written last. Meanwhile the volume gets snapshots, and pauses long enough to be
// coded. The cluster outlives the actor. Thread rule: the world's.
#pragma once
#include <memory>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

std::unique_ptr<Actor> make_sharers(Cluster& cluster, uint32_t count);  // at most 8

}  // namespace sp::sim
