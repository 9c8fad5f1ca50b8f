// Healing: its settings, and disks whose copies are rebuilt without an administrator.
#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/heal_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/place.h"
#include "platform/base/probe.h"

namespace sp::state {

namespace {

void place_groups_of_disks(Draft& draft, const std::vector<DiskId>& disks) {
  std::set<std::string> names;
  for (const auto& [name, group] : draft.map().placement_groups)
    if (std::ranges::find_first_of(disks, group.disks) != disks.end()) names.insert(name);
  place_groups_of(draft, names);
}

// The map may have changed since the management service judged it, so all is judged again but the
// delay and the space.
Status begin_healing(Draft& draft, const map::HealDisks& command) {
  const map::Map& map = draft.map();
  const GroupId group = command.group;
  const std::vector<DiskId> down = map::disks_to_heal(map, group);
  if (group == 0
          ? command.disks != down
          : !std::ranges::is_sorted(command.disks) || !std::ranges::includes(down, command.disks))
    return Error(Code::stale, "other disks are down by now; read the map again");
  if (const auto obstacle = map::obstacle_to_healing(map, command.disks, command.now_ms, group))
    return Error(Code::refused, obstacle->why);
  std::map<SetId, std::vector<DiskId>> targets, columns;
  for (const auto& [id, set] : map.sets)
    if (group == 0 || (id.group == group && !map::is_down(map, set)))
      targets[id] = map::final_target(map, set);
  for (const auto& [id, band] : map.bands)
    if (group == 0 || id.group == group) columns[id] = band.wanted;
  for (const DiskId disk : command.disks)
    draft.edit<map::DiskCare>(disk) = map::healed_care(map, disk, command);
  if (group == 0)
    place_groups_of_disks(draft, command.disks);
  else
    follow_placement(draft, group, map::place_healed_group(map, group));
  const auto check = [&](SetId id, const auto& before, const auto& after) -> Status {
    std::string why = map::why_not_healed_to(map, id.group, command.disks, before, after);
    return why.empty() ? Status() : Error(Code::refused, std::move(why));
  };
  for (const auto& [id, before] : targets)
    SP_CHECK(check(id, before, map::final_target(map, map.sets.at(id))));
  for (const auto& [id, before] : columns) SP_CHECK(check(id, before, map.bands.at(id).wanted));
  SP_PROBE(state_disks_healed);
  if (!columns.empty()) SP_PROBE(state_columns_healed);
  return {};
}

Status undo_healing(Draft& draft, const std::vector<DiskId>& disks) {
  for (const DiskId disk : disks)
    if (!map::is_healed(draft.map(), disk) || !draft.map().disk_serves(disk))
      return Error(Code::stale, "disk " + std::to_string(disk) +
                                    " is not a healed disk that is up; read the map again");
  for (const DiskId disk : disks) draft.edit<map::DiskCare>(disk).drain = map::Drain::off;
  place_groups_of_disks(draft, disks);
  for (const DiskId disk : std::set(disks.begin(), disks.end())) {
    draft.edit<map::DiskCare>(disk).healed_ms = 0;
    draft.edit<map::DiskCare>(disk).unhealed_groups.clear();
    drop_if_idle(draft, disk);
  }
  SP_PROBE(state_healing_undone);
  return {};
}

}  // namespace

Status apply_one(Draft& draft, const map::SetHealing& command) {
  map::Cluster& row = draft.edit_cluster();
  row.healing_off = command.healing_off.value_or(row.healing_off);
  row.heal_after_s = command.heal_after_s.value_or(row.heal_after_s);
  row.move_bytes_per_second = command.move_bytes_per_second.value_or(row.move_bytes_per_second);
  row.splitting_off = command.splitting_off.value_or(row.splitting_off);
  return {};
}

Status apply_one(Draft& draft, const map::HealDisks& command) {
  if (command.disks.empty()) return Error(Code::invalid, "name the disks that are to be healed");
  return command.undo ? undo_healing(draft, command.disks) : begin_healing(draft, command);
}

}  // namespace sp::state
