#include "sim/scale/scale_batch.h"

#include <fmt/format.h>

#include "sim/scale/scale_run.h"

namespace sp::sim {

Result<ScaleBatch> choose_scale(const std::vector<std::string>& pins,
                                const std::vector<std::string>& compared) {
  ScaleShape shape;
  for (const std::string& pin : pins) SP_CHECK(set_scale_knob(shape, pin));
  ScaleBatch batch{{"measured", shape}};
  for (const std::string& pin : compared)
    SP_CHECK(set_scale_knob(batch.emplace_back(pin, shape).second, pin));
  return batch;
}

void print_scale_knobs() {
  for (const ScaleKnob& knob : scale_knobs())
    fmt::print("{:18} {}..{}  {} (default {})\n", knob.name, knob.least, knob.most, knob.what,
               ScaleShape().*knob.value);
}

bool print_scale_runs(uint64_t seed, const ScaleBatch& batch) {
  std::vector<std::pair<std::string, ScaleFigures>> runs;
  for (const auto& [title, shape] : batch) {
    const Result<ScaleFigures> figures = run_at_scale(seed, shape);
    if (figures.ok())
      runs.emplace_back(title, *figures);
    else
      fmt::print("seed {} ({}) FAILED: {}\n", seed, title, figures.error().message());
  }
  if (!runs.empty()) fmt::print("{}", scale_table(runs));
  return runs.size() == batch.size();
}

}  // namespace sp::sim
