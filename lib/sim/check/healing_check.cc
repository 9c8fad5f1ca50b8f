#include "sim/check/healing_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/map/fault_sets.h"
#include "cluster/map/heal_rules.h"
#include "cluster/map/rooms.h"

namespace sp::sim {

namespace {

// Of the template, by the disks that were not healed for it before. With four copies, of the room
// of `healed`.
bool is_mass_outage(const map::Map& map, const map::Template& row, const std::set<DiskId>& begun,
                    DiskId healed) {
  size_t up = 0, down = 0;
  std::set<std::string> fault_sets;
  for (const DiskId disk : map.placement_groups.at(row.place_all).disks) {
    if (map::drain_for(map, disk, row.group) == map::Drain::on && !begun.contains(disk)) continue;
    if (map::spans_rooms(row.copies) &&
        map::room_of_disk(map, disk) != map::room_of_disk(map, healed))
      continue;
    ++(map.disk_serves(disk) ? up : down);
    if (!map.disk_serves(disk)) fault_sets.insert(map::fault_set_of(map, disk));
  }
  return fault_sets.size() > 1 && down >= up;
}

}  // namespace

std::string HealingCheck::look(const map::Map* map) {
  if (map == nullptr || map->index == seen_.index) return "";
  const bool is_next =
      map->index == seen_.index + 1 && map::kinship(*map, seen_) == map::Kinship::past;
  seen_ = map::mark_of(*map);
  const auto before = std::exchange(healed_, map->disk_care);
  std::erase_if(healed_, [](const auto& row) { return row.second.healed_ms == 0; });
  const auto targets = std::exchange(targets_of_down_, {});
  for (const auto& [id, set] : map->sets)
    if (map::is_down(*map, set)) targets_of_down_[id] = set.target;
  if (!is_next) return "";
  for (const auto& [name, row] : map->templates) {
    const auto is_healed_in = [group = row.group](const auto& rows, DiskId disk) {
      return rows.contains(disk) && !rows.at(disk).unhealed_groups.contains(group);
    };
    std::set<DiskId> begun;
    for (const DiskId disk : map->placement_groups.at(row.place_all).disks)
      if (is_healed_in(healed_, disk) && !is_healed_in(before, disk)) begun.insert(disk);
    for (const DiskId disk : begun) {
      const char* const why =
          map->cluster.healing_off                 ? "healing is turned off"
          : map->disk_serves(disk)                 ? "it is up"
          : is_mass_outage(*map, row, begun, disk) ? "half of the disks are down"
          : targets != targets_of_down_            ? "it has data that no disk has that is up"
                                                   : nullptr;
      if (why != nullptr) return fmt::format("healing: disk {} is healed although {}", disk, why);
    }
  }
  return "";
}

}  // namespace sp::sim
