// What the knobs of a run mean: the cluster, its work, and the faults that it gets.
#pragma once
#include <cstdint>
#include <vector>

#include "sim/cluster/cluster_setup.h"
#include "sim/cluster_run.h"

namespace sp::sim {

constexpr int64_t beyond_copies = 1;  // values of Knob::beyond
constexpr int64_t beyond_clocks = 2;

bool is_beyond(const Knobs& knobs);
// Disks are small, and the cluster may need more space to heal than they have.
bool may_overfill(const Knobs& knobs);
// No write is refused, and no read fails.
bool has_room(const Knobs& knobs);
// Whether snapshots, moves and healing go on beside the faults. They need reads that are answered.
bool works_beside(const Knobs& knobs);

ClusterSetup setup_of(const RunOptions& options, const Knobs& knobs);
std::vector<Fault> plan_of(const RunOptions& options, const Knobs& knobs);

}  // namespace sp::sim
