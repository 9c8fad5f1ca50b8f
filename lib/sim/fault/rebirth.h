// Rebirth: power fails everywhere, all beacons lose their logs, and the cluster goes on with what
// its disks say, as an administrator does it with sp-state(8).
#pragma once
#include <chrono>
#include <set>
#include <string>

#include "sim/cluster/cluster.h"

namespace sp::sim {

// What was agreed in the last second may be on no disk (sp-state(8)).
constexpr auto state_on_disks_within = std::chrono::milliseconds(1500);

struct RebuildFrom {
  uint64_t era_id = 0;
  const map::Map* saved = nullptr;  // is used in the place of the copies on the disks
  std::set<NodeId> away{};          // their disks are not given
  NodeId log = 0;                   // the log of this node's beacon is given too
};
// Rebuilds and applies the state of a stopped cluster, and starts nothing. False: no state is saved
// or on a disk, and nothing has changed. Code::refused: so does sp-state, without --outdated.
Result<bool> rebuild_state(Cluster& cluster, const RebuildFrom& from);

// Servers come and go until the end, so that epochs are half begun, copies half recovered, and the
// newest map is on no disk. What went wrong, or nothing; then everything starts.
std::string rebuild_from_disks(Cluster& cluster, uint64_t seed);
// The same for a cluster whose nodes are all stopped already. With `saved`, that state is used in
// the place of the copies on the disks.
std::string rebuild_stopped(Cluster& cluster, uint64_t era_id, const map::Map* saved = nullptr);

}  // namespace sp::sim
