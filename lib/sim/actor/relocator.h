// Relocator: has the volumes that others work on moved to other disk sets, while things fail: away
// from everything they stand on, or down to one of their snapshots; lets some moves come to their
// end, and cancels others. What the volumes hold then is judged by who works on them.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <cstdint>
#include <memory>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

// `count` moves at a time, `pause_mean` after the end of one. clear() cancels all moves.
std::unique_ptr<Actor> make_relocator(Cluster& cluster, uint32_t count, io::Duration pause_mean);

}  // namespace sp::sim
