// Planned work while things fail: disks are drained, which is paused and cancelled in the middle;
// sets get other disks by a plan, and stay where they are when it is cancelled; nodes are in
// maintenance. All of it through the API, as everybody does it.
#pragma once
#include "platform/io/random.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

// One thing of these. Refusals are nobody's loss.
void plan_work(Cluster& cluster, io::Random& random);

// Disks that are not to be emptied after all, once everything is to be well.
bool has_planned_work(const map::Map& map);
void end_planned_work(Cluster& cluster, const map::Map& map);

}  // namespace sp::sim
