// What `sp-sim --scale` does: a run of the given shape, one more for each comparison, and their
// table. One thread.
#pragma once
#include <string>
#include <vector>

#include "sim/scale/scale_shape.h"

namespace sp::sim {

using ScaleBatch = std::vector<std::pair<std::string, ScaleShape>>;  // with their titles

// `pins` hold for all runs, and each of `compared` for one further run. Both are "NAME=VALUE".
Result<ScaleBatch> choose_scale(const std::vector<std::string>& pins,
                                const std::vector<std::string>& compared);
void print_scale_knobs();
bool print_scale_runs(uint64_t seed, const ScaleBatch& batch);  // true when none has failed

}  // namespace sp::sim
