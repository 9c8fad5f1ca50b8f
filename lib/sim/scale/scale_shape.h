// ScaleShape: the size of a cluster whose control plane is measured (sim/scale/scale_run.h), and
// the knobs of `sp-sim --scale` that set it. Plain values.
#pragma once
#include <cstdint>
#include <span>
#include <string_view>

#include "platform/base/result.h"

namespace sp::sim {

struct ScaleShape {
  uint32_t nodes = 63, servers = 12, disks = 1, racks = 7;
  uint32_t sets = 0;
  uint32_t rows = 100'000;
  uint32_t whole_maps = 2;
  uint32_t snapshot_rate = 200;
  uint32_t phase_ms = 1000;
  uint32_t charge = 1;
};

struct ScaleKnob {
  std::string_view name;
  uint32_t ScaleShape::*value;
  uint32_t least, most;
  std::string_view what;
};
std::span<const ScaleKnob> scale_knobs();

// "nodes=6" and the like; Code::invalid with what may be set.
Status set_scale_knob(ScaleShape& shape, std::string_view text);

}  // namespace sp::sim
