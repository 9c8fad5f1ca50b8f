#include "sim/check/healing_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/map/fault_sets.h"

namespace sp::sim {

namespace {

// `first`: the first disk of the same command.
std::string reason_against_healing(const map::Map& map, DiskId disk, DiskId first) {
  if (map.cluster.healing_off) return "healing is turned off";
  if (map.disk_serves(disk)) return "it is up";
  if (map::fault_set_of(map, disk) != map::fault_set_of(map, first))
    return fmt::format("disk {} of another fault set is down too", first);
  for (const auto& [id, set] : map.sets) {
    if (std::ranges::count(set.base, disk) != 0 &&
        std::ranges::none_of(set.base, [&map](DiskId copy) { return map.disk_serves(copy); }))
      return fmt::format("no complete copy of disk set {}.{} is up", id.group, id.index);
  }
  return "";
}

}  // namespace

std::string HealingCheck::look(const map::Map* map) {
  if (map == nullptr || map->index == seen_.index) return "";
  const bool is_next =
      map->index == seen_.index + 1 && map::kinship(*map, seen_) == map::Kinship::past;
  seen_ = map::mark_of(*map);
  const std::set<DiskId> before = std::exchange(healed_, {});
  std::vector<DiskId> begun;
  for (const auto& [disk, care] : map->disk_care) {
    if (care.healed_ms == 0) continue;
    healed_.insert(disk);
    if (is_next && !before.contains(disk)) begun.push_back(disk);
  }
  for (const DiskId disk : begun) {
    if (const std::string why = reason_against_healing(*map, disk, begun.front()); !why.empty())
      return fmt::format("healing: disk {} is healed although {}", disk, why);
  }
  return "";
}

}  // namespace sp::sim
