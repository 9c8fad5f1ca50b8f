// placement_bench: the CPU time that a beacon takes for commands that place disk sets, with 63
// nodes. Prints a table in Markdown. Each figure is the least of three runs.
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <functional>

#include "cluster/map/group_placement.h"
#include "consensus/state/state.h"
#include "platform/base/assert.h"

using namespace sp;
using namespace sp::map;

namespace {

struct Shape {
  uint32_t level, disks_per_node, racks, sets;
  uint8_t data;  // columns; 0: not coded
};

constexpr DiskId drained = 500, dead = 900;

double cpu_ms() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) * 1e3 + static_cast<double>(now.tv_nsec) / 1e6;
}

std::vector<DiskId> disks_of(const Shape& shape, NodeId node) {
  std::vector<DiskId> disks;
  for (uint32_t i = 1; i <= shape.disks_per_node; ++i)
    disks.push_back(static_cast<DiskId>((node - 1) * shape.disks_per_node + i));
  return disks;
}

// The last node is not in the placement group yet.
Map hardware(const Shape& shape) {
  Map map;
  map.cluster.id = 1, map.cluster.name = "bench", map.cluster.feature_level = shape.level;
  PlacementGroup& group = map.placement_groups["all"];
  group.name = "all";
  for (NodeId id = 1; id <= limits::nodes_max; ++id) {
    Node& node = map.nodes[id];
    node.id = id, node.name = fmt::format("node{}", id), node.up = true;
    if (shape.racks != 0) node.fault_set = fmt::format("rack{}", id % shape.racks);
    const ServiceId server{ServiceKind::server, id, 1};
    map.services[server].id = server, map.services[server].up = true;
    for (const DiskId number : disks_of(shape, id)) {
      Disk& disk = map.disks[number];
      disk.id = number, disk.server = server, disk.up = number != dead;
      disk.capacity_bytes = uint64_t{3500} << 30;
      if (id < limits::nodes_max) group.disks.insert(number);
    }
  }
  return map;
}

struct Step {
  Command command;
  std::function<void(Map&)> same_by_hand;  // up to the placement
};

std::vector<Step> steps_of(const Shape& shape) {
  const Template row{.name = "t", .place_all = "all", .group = 1};
  const auto added = disks_of(shape, limits::nodes_max), removed = disks_of(shape, 7);
  std::vector<Step> steps;
  steps.push_back({PutTemplate{row, shape.sets}, [=](Map& map) {
                     map.templates["t"] = row;
                     map.groups[1] = {.id = 1, .template_name = "t", .set_count = shape.sets};
                   }});
  if (shape.data != 0)
    steps.push_back({SetCoding{1, shape.data},
                     [=](Map& map) { map.codings[1] = {.group = 1, .data = shape.data}; }});
  steps.push_back({UpdatePlacementGroup{.name = "all", .add = added}, [=](Map& map) {
                     map.placement_groups["all"].disks.insert(added.begin(), added.end());
                   }});
  steps.push_back({CareForDisk{.disk = drained, .drain = Drain::on},
                   [](Map& map) { map.disk_care[drained].drain = Drain::on; }});
  steps.push_back({ForgetDisk{dead}, [](Map& map) {
                     map.placement_groups["all"].disks.erase(dead);
                     for (auto& [id, set] : map.sets) std::erase(set.target, dead);
                   }});
  steps.push_back({UpdatePlacementGroup{.name = "all", .remove = removed}, [=](Map& map) {
                     for (const DiskId id : removed) map.placement_groups["all"].disks.erase(id);
                   }});
  return steps;
}

struct Times {
  double placing_ms = 1e9, applying_ms = 1e9;
};

void measure(const Shape& shape, const std::vector<Step>& steps, std::vector<Times>& times) {
  auto opened = state::State::open(":memory:");
  SP_ASSERT(opened.ok());
  state::State& state = **opened;
  const Status restored = state.restore(state::encode_snapshot(hardware(shape)));
  SP_ASSERT(restored.ok());
  for (size_t i = 0; i < steps.size(); ++i) {
    Map copy = state.map();
    steps[i].same_by_hand(copy);
    const double start_ms = cpu_ms();
    const size_t placed = place_group(copy, 1).sets.size();
    const double placed_ms = cpu_ms();
    const bool applied = state.apply(state.applied_index() + 1, steps[i].command).status.ok();
    times[i].applying_ms = std::min(times[i].applying_ms, cpu_ms() - placed_ms);
    times[i].placing_ms = std::min(times[i].placing_ms, placed_ms - start_ms);
    SP_ASSERT(applied && placed == shape.sets);
  }
}

}  // namespace

int main() {
  fmt::print(
      "| level | disks | racks | sets | scheme | new template or scheme | add a node | drain a "
      "disk "
      "| forget a disk | remove a node |\n|---|---|---|---|---|---|---|---|---|---|\n");
  for (const Shape& shape : std::initializer_list<Shape>{{9, 24, 0, 4096, 0},
                                                         {9, 65, 0, 4096, 0},
                                                         {9, 24, 7, 16384, 0},
                                                         {9, 24, 0, 32768, 0},
                                                         {9, 65, 0, 32768, 0},
                                                         {9, 65, 7, 32768, 0},
                                                         {9, 24, 7, 16384, 4},
                                                         {9, 65, 0, 16384, 2},
                                                         {9, 65, 0, 16384, 8},
                                                         {8, 24, 0, 32768, 0},
                                                         {8, 65, 0, 32768, 0}}) {
    const std::vector<Step> steps = steps_of(shape);
    std::vector<Times> times(steps.size());
    for (int run = 0; run < 3; ++run) measure(shape, steps, times);
    fmt::print("| {} | {} | {} | {} | {} |", shape.level, shape.disks_per_node * limits::nodes_max,
               shape.racks == 0 ? "none" : std::to_string(shape.racks), shape.sets,
               shape.data == 0 ? "3 copies" : fmt::format("{}+2", shape.data));
    for (size_t i = shape.data == 0 ? 0 : 1; i < times.size(); ++i)
      fmt::print(" {:.0f} ({:.0f}) |", times[i].applying_ms, times[i].placing_ms);
    fmt::print("\n");
  }
}
