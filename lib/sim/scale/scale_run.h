// A run that measures the control plane of a ScaleCluster. After the start it goes through these
// phases: rest; new volumes, one after the other; snapshots at a fixed rate while clients write; a
// rack that falls silent and returns while clients write. One thread.
#pragma once
#include <string>
#include <vector>

#include "platform/io/clock.h"
#include "sim/scale/scale_shape.h"

namespace sp::sim {

struct ScaleFigures {
  // Counts, and simulated times. They are the same in each run that charges no CPU time.
  uint64_t servers = 0, sets = 0, rows = 0;
  double leader_turns_at_rest = 0;  // in a second
  io::Duration lease_at_rest{};     // the least time that the lease of any server had left
  double reports_at_rest = 0;       // by one server in a second
  double reports_for_volume = 0;    // by one server for one new volume, beyond those at rest
  double reports_for_snapshot = 0;  // likewise
  io::Duration volume_time{};       // until a new one is answered, mean
  double snapshots_per_second = 0;
  io::Duration write_under_snapshots{}, write_under_silence{};  // the longest
  uint64_t commands_for_silence = 0, commands_for_return = 0;
  uint64_t client_map_bytes = 0, server_map_bytes = 0;  // rows, and the index of layers
  // CPU time: shares of one core, and the longest turns of all phases.
  double leader_at_rest = 0, follower_at_rest = 0, server_at_rest = 0;
  double leader_under_snapshots = 0, server_under_snapshots = 0, management_under_snapshots = 0;
  io::Duration server_turn{}, beacon_turn{};
};

// An error: the cluster did not start, a request failed, or a healthy service was declared down.
Result<ScaleFigures> run_at_scale(uint64_t seed, const ScaleShape& shape);

// A line for each figure, with its goal at the largest size, and a column for each run.
std::string scale_table(const std::vector<std::pair<std::string, ScaleFigures>>& runs);

}  // namespace sp::sim
