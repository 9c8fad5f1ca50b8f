#include "sim/scale/scale_shape.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <charconv>

#include "platform/base/limits.h"

namespace sp::sim {

namespace {

constexpr ScaleKnob all_scale_knobs[] = {
    {"nodes", &ScaleShape::nodes, 3, limits::nodes_max, "storage nodes, all of which vote"},
    {"servers", &ScaleShape::servers, 1, limits::servers_per_node_max, "servers of each node"},
    {"disks", &ScaleShape::disks, 1, 5, "disks of each server"},
    {"racks", &ScaleShape::racks, 3, limits::nodes_max, "fault sets, which get the nodes in turn"},
    {"sets", &ScaleShape::sets, 0, 32768, "disk sets, a power of two; 0: as a template chooses"},
    {"rows", &ScaleShape::rows, 0, 200'000, "idle volumes and snapshots, four of each volume"},
    {"whole_maps", &ScaleShape::whole_maps, 1, limits::nodes_max* limits::servers_per_node_max,
     "servers that keep the idle rows; the others drop them, to save memory"},
    {"snapshot_rate", &ScaleShape::snapshot_rate, 1, 1000, "snapshots asked for in a second"},
    {"phase_ms", &ScaleShape::phase_ms, 100, 10'000, "time at rest, and time of snapshots"},
    {"charge", &ScaleShape::charge, 0, 1,
     "a process is held up for the CPU time that it has used; 0: the run is repeatable"},
};

}  // namespace

std::span<const ScaleKnob> scale_knobs() { return all_scale_knobs; }

Status set_scale_knob(ScaleShape& shape, std::string_view text) {
  const size_t equals = text.find('=');
  const std::string_view name = text.substr(0, equals);
  const auto* const knob = std::ranges::find(all_scale_knobs, name, &ScaleKnob::name);
  if (knob == std::end(all_scale_knobs))
    return Error(Code::invalid, fmt::format("no knob '{}'; see --scale --list-knobs", name));
  const std::string_view digits = equals == std::string_view::npos ? "" : text.substr(equals + 1);
  uint32_t value = 0;
  const auto [end, wrong] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (wrong != std::errc() || end != digits.data() + digits.size() || value < knob->least ||
      value > knob->most)
    return Error(Code::invalid, fmt::format("'{}': {} is a number from {} to {}", text, name,
                                            knob->least, knob->most));
  if (knob->value == &ScaleShape::sets && value != 0 && !std::has_single_bit(value))
    return Error(Code::invalid, fmt::format("'{}': sets is 0 or a power of two", text));
  shape.*knob->value = value;
  return {};
}

}  // namespace sp::sim
