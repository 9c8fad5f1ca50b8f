// Rebirth: power fails everywhere, all beacons lose their logs, and the cluster goes on with what
// its disks say, as an administrator does it with sp-state(8).
#pragma once
#include <string>

#include "sim/cluster/cluster.h"

namespace sp::sim {

// Servers come and go until the end, so that epochs are half begun, copies half recovered, and the
// newest map is on no disk. What went wrong, or nothing; then everything starts.
std::string rebuild_from_disks(Cluster& cluster, uint64_t seed);
// The same for a cluster whose nodes are all stopped already. With `saved`, that state is used in
// the place of the copies on the disks.
std::string rebuild_stopped(Cluster& cluster, uint64_t era_id, const map::Map* saved = nullptr);

}  // namespace sp::sim
