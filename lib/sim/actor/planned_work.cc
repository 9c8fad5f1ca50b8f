#include "sim/actor/planned_work.h"

#include <algorithm>
#include <vector>

#include "api/calls/disks.h"
#include "api/calls/nodes.h"
#include "cluster/map/group_placement.h"
#include "sim/actor/actions.h"

namespace sp::sim {

namespace {

// Some sets, each with another disk in the place of one that it has: half of what is drawn would
// put two copies on one node, or on one disk, and is refused with all that goes with it.
void move_sets(Cluster& cluster, const map::Map& map, io::Random& random) {
  std::vector<DiskId> disks;
  for (const auto& [id, disk] : map.disks) disks.push_back(id);
  std::vector<api::PlannedSet> sets;
  for (const auto& [id, set] : map.sets) {
    if (disks.empty() || random.below(4) != 0) continue;
    std::vector<DiskId> after = set.target;
    after[random.below(after.size())] = disks[random.below(disks.size())];
    const auto group = map.groups.find(id.group);
    const bool good = group != map.groups.end() &&
                      map::check_target(map, group->second, set.target, after).empty();
    if (!good && random.below(16) != 0) continue;
    sets.push_back({id.group, id.index, set.target, after});
  }
  // Without sets, the service makes the plan.
  cluster.administrate(call_of(sets.empty() ? api::SpBalanceApply() : api::SpBalanceApply{sets}));
}

}  // namespace

void plan_work(Cluster& cluster, io::Random& random) {
  const map::Map* const map = cluster.newest_map();
  if (map == nullptr || map->disks.empty()) return;
  std::vector<DiskId> disks, drained;
  for (const auto& [id, disk] : map->disks) {
    const auto care = map->disk_care.find(id);
    const bool drains = care != map->disk_care.end() && care->second.drain != map::Drain::off;
    (drains ? drained : disks).push_back(id);
  }
  const uint64_t draw = random.below(10);
  const auto call = [&](const char* name, const std::vector<DiskId>& some) {
    if (some.empty()) return;
    cluster.administrate(Management::post(name + std::to_string(some[random.below(some.size())])));
  };
  if (draw < 3) return call("DiskSoftEject/", drained.empty() || draw == 0 ? disks : drained);
  if (draw < 4) return call("DiskSoftEjectPause/", drained);
  if (draw < 6) return call("DiskSoftEjectCancel/", drained);
  if (draw < 8) return move_sets(cluster, *map, random);
  if (draw < 9) return cluster.administrate(call_of(api::SpBalanceCancel{}));
  const auto node = static_cast<NodeId>(1 + random.below(cluster.nodes.size()));
  cluster.administrate(call_of(api::MaintenanceSet{.node = node, .duration_s = 2}));
}

bool has_planned_work(const map::Map& map) {
  return std::any_of(map.disk_care.begin(), map.disk_care.end(),
                     [](const auto& row) { return row.second.drain != map::Drain::off; });
}

// A drain of healing has to end by itself, unless management says that space is short.
void end_planned_work(Cluster& cluster, const map::Map& map) {
  const auto cancel = [&cluster](int64_t disk) {
    cluster.administrate(
        call_of(api::DiskSoftEjectCancel{.disk = std::to_string(disk), .force = true}));
  };
  bool has_healed = false;
  for (const auto& [id, care] : map.disk_care) {
    has_healed = has_healed || care.healed_ms != 0;
    if (care.drain != map::Drain::off && care.healed_ms == 0) cancel(id);
  }
  if (!has_healed) return;
  cluster.administrate(Management::get("SpHealing"), [cancel](const Management::Answer& answer) {
    const api::Value& back = answer.data["back"];
    if (back["waitsFor"].text_or_empty() != "space") return;
    for (const api::Value& disk : back["disks"].elements()) cancel(disk.integer_or_zero());
  });
}

}  // namespace sp::sim
