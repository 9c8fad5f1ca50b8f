// Disk sets: what their disks' coming and going does to them, what their primaries report, and
// where placement wants them.
#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/bands.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/outdated_disks.h"
#include "cluster/map/rooms.h"
#include "cluster/map/set_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/coding.h"
#include "consensus/state/disk_index.h"
#include "consensus/state/place.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::state {
namespace {

using namespace sp::map;

DiskUp up_in(const Draft& draft) {
  return [&draft](DiskId disk) {
    const Disk* row = draft.find<Disk>(disk);
    return row != nullptr && row->up;
  };
}

template <class Event>
void tell_sets(Draft& draft, const std::set<DiskId>& disks, Event event) {
  std::vector<DiskSet> changed;
  for (const DiskSet* const set : draft.sets_on(disks)) {
    SetEvent last{*set, false};
    bool any = false;
    for (const DiskId disk : disks) {
      if (!mentions(last.set, disk)) continue;
      last = event(last.set, disk);
      any = any || last.changed;
    }
    if (any) changed.push_back(std::move(last.set));
  }
  for (DiskSet& set : changed) {
    const SetId id = set.id;
    draft.edit<DiskSet>(id) = std::move(set);
  }
}

Result<const DiskSet*> find_set(const Draft& draft, SetId id) {
  const DiskSet* set = draft.find<DiskSet>(id);
  if (set == nullptr)
    return Error(Code::not_found, text(id) + " does not exist; its template may have been deleted");
  return set;
}

Error stale(const DiskSet& set) {
  return {Code::stale, text(set.id) + " is in epoch " + std::to_string(set.epoch) + ", revision " +
                           std::to_string(set.revision) + "; read its row again"};
}

// Whether `disks` have more copies than are wanted in the room of `disk`, once that is among them.
bool overfills_room(const Map& map, const DiskSet& set, const std::vector<DiskId>& disks,
                    DiskId disk) {
  if (!spans_rooms(map.groups.at(set.id.group).copies)) return false;
  const std::string_view room = room_of_disk(map, disk);
  const size_t added = std::ranges::count(disks, disk) == 0 ? 1 : 0;
  return room.empty() || copies_in(map, room, disks) + added > copies_per_room;
}

// A copy for which placement has no disk stays on the one that it has. Those in a room that lacks
// one come first, and then those in further fault sets.
void keep_copies(const Map& map, std::vector<DiskId>& target, const DiskSet& set, size_t copies) {
  const size_t wanted = std::min(copies, set.target.size());
  for (const auto& [must_be_lacked, must_be_apart] :
       {std::pair(true, true), std::pair(true, false), std::pair(false, true),
        std::pair(false, false)}) {
    for (const auto* const holders : {&set.acting, &set.recovering}) {
      for (const DiskId disk : *holders) {
        if (target.size() >= wanted || std::ranges::count(target, disk) != 0) continue;
        if (must_be_lacked && overfills_room(map, set, target, disk)) continue;
        const auto is_beside = [&](DiskId other) { return is_crowded(map, {disk, other}); };
        if (!must_be_apart || std::ranges::none_of(target, is_beside)) target.push_back(disk);
      }
    }
  }
}

// A drain was accepted because its copies could stay in different fault sets. If the disks for that
// are gone since, the drained disk keeps its copy.
void keep_fault_sets(const Map& map, std::vector<DiskId>& target, const DiskSet& set) {
  const auto is_in_groups = [&](DiskId disk) {
    const Template& row = map.templates.at(map.groups.at(set.id.group).template_name);
    return std::ranges::any_of(placement_groups_of(row), [&](const std::string& name) {
      return map.placement_groups.at(name).disks.contains(disk);
    });
  };
  for (const DiskId disk : set.acting) {
    const auto care = map.disk_care.find(disk);
    if (care == map.disk_care.end() || care->second.drain != Drain::on || !is_in_groups(disk))
      continue;
    for (size_t place = target.size(); place-- > 0 && is_crowded(map, target);) {
      std::vector<DiskId> other = target;
      other[place] = disk;
      const bool is_filled = std::ranges::count(set.acting, target[place]) != 0;
      if (!is_filled && !is_crowded(map, other) &&
          keeps_room(map, map.groups.at(set.id.group), target[place], disk))
        target = std::move(other);
    }
  }
}

// A promotion drops the last copy outside the target. That is to be the one in the fault set of the
// new copy, or two copies would be there until the next one has moved. Above all, it is to be in
// the room that has too many.
DiskSet with_replaced_copy_last(const Map& map, DiskSet set, DiskId promoted) {
  if (map.cluster.feature_level < level_of_healing) return set;
  std::stable_partition(set.acting.begin(), set.acting.end(), [&](DiskId disk) {
    return std::ranges::count(set.target, disk) != 0 || !is_crowded(map, {disk, promoted});
  });
  std::vector<DiskId> all = set.acting;
  all.push_back(promoted);
  std::stable_partition(set.acting.begin(), set.acting.end(), [&](DiskId disk) {
    return std::ranges::count(set.target, disk) != 0 || !overfills_room(map, set, all, disk);
  });
  return set;
}

// Drives of one nominal size differ a little, which is not worth moving data.
bool is_resized(const Map& map, DiskId disk, uint64_t bytes_before) {
  const auto [less, more] = std::minmax(map.disks.at(disk).capacity_bytes, bytes_before);
  return map.cluster.feature_level >= level_of_resized_disks && more - less > more / 100 &&
         !SP_PLANTED_BUG(state_keeps_share_of_replaced_disk);
}

}  // namespace

void disks_went_down(Draft& draft, const std::set<DiskId>& disks) {
  const DiskUp up = up_in(draft);
  tell_sets(draft, disks,
            [&up](const DiskSet& set, DiskId disk) { return disk_down(set, disk, up); });
  leave_columns_behind(draft, disks);
}

void disks_came_up(Draft& draft, const std::set<DiskId>& disks) {
  const DiskUp up = up_in(draft);
  tell_sets(draft, disks,
            [&up](const DiskSet& set, DiskId disk) { return disk_up(set, disk, up); });
}

std::string replace_disk(Draft& draft, DiskId disk) {
  const DiskUp up = up_in(draft);
  std::vector<DiskSet> changed;
  std::optional<SetId> lost;
  uint32_t lost_count = 0;
  for (const DiskSet* const set : draft.sets_on({disk})) {
    SetEvent event = replaced(*set, disk, up);
    if (std::find(event.set.base.begin(), event.set.base.end(), disk) != event.set.base.end() ||
        is_last_intact_copy(draft.map(), *set, disk)) {
      if (lost_count++ == 0) lost = set->id;
    } else if (event.changed) {
      changed.push_back(std::move(event.set));
    }
  }
  if (lost) {
    SP_PROBE(state_replaced_disk_is_lost);
    const std::string others = " and " + std::to_string(lost_count - 1) + " more";
    return text(*lost) + (lost_count > 1 ? others : "");
  }
  if (const std::string bands = bands_that_need(draft, disk); !bands.empty())
    return "a column that " + bands + " cannot do without";
  SP_PROBE(state_disk_replaced);
  lose_columns(draft, disk);
  for (DiskSet& set : changed) {
    const SetId id = set.id;
    draft.edit<DiskSet>(id) = std::move(set);
  }
  return {};
}

std::set<std::string> placement_groups_of(const Template& row) {
  std::set<std::string> names;
  for (const std::string* name : {&row.place_all, &row.place_tail, &row.place_head})
    if (!name->empty()) names.insert(*name);
  return names;
}

void place_group(Draft& draft, GroupId id) { place_with(draft, id, 0); }

void place_with(Draft& draft, GroupId id, DiskId back, bool by_weight, DiskId columns_to) {
  follow_placement(draft, id, map::place_group(draft.map(), id, back, by_weight, columns_to));
}

void follow_placement(Draft& draft, GroupId id, PlacementResult result) {
  const AllocationGroup group = *draft.find<AllocationGroup>(id);
  want_columns(draft, id, result.columns);
  const DiskUp up = up_in(draft);
  const bool keeps_copies = draft.map().cluster.feature_level >= level_of_healing;
  // A placement warns only about the copies that it has placed, not about those that stay.
  const auto is_still_crowded = [&](const auto& disks) { return is_crowded(draft.map(), disks); };
  if (keeps_copies && result.warning.empty() && !group.warning.empty() &&
      std::ranges::any_of(result.sets, is_still_crowded))
    result.warning = group.warning;
  const auto& sets = draft.map().sets;
  auto row = sets.lower_bound({id, 0});
  for (uint32_t index = 0; index < group.set_count; ++index) {
    const SetId set_id{id, static_cast<uint16_t>(index)};
    const DiskSet* set = row != sets.end() && row->first == set_id ? &(row++)->second : nullptr;
    std::vector<DiskId> target = std::move(result.sets[index]);
    if (keeps_copies && set != nullptr && !target.empty()) {
      keep_copies(draft.map(), target, *set, group.copies);
      keep_fault_sets(draft.map(), target, *set);
    }
    if (target.empty() || (set != nullptr && set->target == target)) continue;
    if (set != nullptr) target = target_meanwhile(draft.map(), *set, std::move(target));
    if (set != nullptr && set->target == target) continue;
    DiskSet next =
        set == nullptr ? new_set(set_id, target, up) : retarget(*set, target, up, group.copies).set;
    draft.edit<DiskSet>(set_id) = std::move(next);
  }
  if (result.warning != group.warning) draft.edit<AllocationGroup>(id).warning = result.warning;
}

void place_groups_of(Draft& draft, const std::set<std::string>& placement_groups) {
  place_groups_with(draft, placement_groups, 0);
}

std::set<GroupId> groups_placed_in(const Draft& draft,
                                   const std::set<std::string>& placement_groups) {
  std::set<GroupId> groups;
  for (const auto& [name, row] : draft.map().templates)
    for (const std::string& used : placement_groups_of(row))
      if (placement_groups.contains(used)) groups.insert(row.group);
  return groups;
}

void place_groups_with(Draft& draft, const std::set<std::string>& placement_groups, DiskId back,
                       bool by_weight) {
  for (const GroupId id : groups_placed_in(draft, placement_groups))
    place_with(draft, id, back, by_weight);
}

void place_all_groups(Draft& draft) {
  std::vector<GroupId> groups;
  for (const auto& [id, group] : draft.map().groups) groups.push_back(id);
  for (const GroupId id : groups) place_group(draft, id);
}

void place_groups_in_rooms(Draft& draft) {
  std::vector<GroupId> groups;
  for (const auto& [id, group] : draft.map().groups)
    if (spans_rooms(group.copies)) groups.push_back(id);
  for (const GroupId id : groups) place_with(draft, id, 0, true);
}

void place_moved_disks(Draft& draft, const DisksBefore& before) {
  if (draft.map().cluster.feature_level < level_of_moved_disks ||
      SP_PLANTED_BUG(state_leaves_moved_disks))
    return;
  forget_idle_servers(draft);
  std::set<std::string> groups;
  for (const auto& [name, group] : draft.map().placement_groups) {
    const auto is_moved = [&, &disks = group.disks](const auto& disk) {
      return disks.contains(disk.first) &&
             (fault_set_of(draft.map(), disk.first) != disk.second.fault_set ||
              is_resized(draft.map(), disk.first, disk.second.capacity_bytes));
    };
    if (std::any_of(before.begin(), before.end(), is_moved)) groups.insert(name);
  }
  // A disk that has left its placement group may still hold columns.
  for (const auto& [disk, was] : before) {
    if (draft.map().cluster.feature_level < level_of_untangled_columns ||
        fault_set_of(draft.map(), disk) == was.fault_set)
      continue;
    for (const Column& column : columns_on(draft.map(), disk)) {
      const std::string& name = draft.find<AllocationGroup>(column.band.group)->template_name;
      groups.insert(draft.find<Template>(name)->place_all);
    }
  }
  if (groups.empty()) return;
  SP_PROBE(state_disk_moved_to_other_node);
  place_groups_with(draft, groups, 0, true);
}

void place_crowded_groups(Draft& draft) {
  std::set<GroupId> crowded;
  for (const auto& [id, set] : draft.map().sets)
    if (is_crowded(draft.map(), set.target)) crowded.insert(id.group);
  for (const GroupId id : crowded) place_group(draft, id);
}

void renew_capacity_warnings(Draft& draft) {
  const Map& map = draft.map();
  std::set<GroupId> warned;
  for (const auto& [id, group] : map.groups)
    if (!group.warning.empty() && !map.codings.contains(id)) warned.insert(id);
  for (const auto& [id, set] : map.sets) {
    if (warned.contains(id.group) &&
        (set.target.size() < map.groups.at(id.group).copies || is_crowded(map, set.target)))
      warned.erase(id.group);
  }
  for (const GroupId id : warned) {
    std::string warning = map::place_group(map, id).warning;
    if (warning != map.groups.at(id).warning)
      draft.edit<AllocationGroup>(id).warning = std::move(warning);
  }
}

Status apply_one(Draft& draft, const SetActivated& command) {
  SP_TRY(const DiskSet* set, find_set(draft, command.set));
  const bool any_epoch = SP_PLANTED_BUG(state_activates_stale_epoch);
  if (command.epoch != set->epoch && !any_epoch) return stale(*set);
  if (set->activated) return {};  // told twice
  const SetEvent event =
      activated(*set, any_epoch ? set->epoch : command.epoch,
                draft.find<AllocationGroup>(command.set.group)->min_copies, up_in(draft));
  if (!event.changed)
    return Error(Code::transient,
                 text(command.set) +
                     ": its only acting disk is registered as down; its server registers first");
  draft.edit<DiskSet>(command.set) = event.set;
  if (const Loss* const loss = draft.find<Loss>(command.set); loss && !loss->sources.empty())
    draft.edit<Loss>(command.set).sources.clear();
  end_adding_copies(draft, command.set);
  return {};
}

Status apply_one(Draft& draft, const SetPromote& command) {
  SP_TRY(const DiskSet* set, find_set(draft, command.set));
  const bool any_revision = SP_PLANTED_BUG(state_promotes_at_any_revision);
  if (command.revision != set->revision && !any_revision) return stale(*set);
  const SetEvent event = promote(with_replaced_copy_last(draft.map(), *set, command.disk),
                                 any_revision ? set->revision : command.revision, command.disk,
                                 draft.find<AllocationGroup>(command.set.group)->copies);
  if (!event.changed)
    return Error(Code::refused, "disk " + std::to_string(command.disk) +
                                    " is not recovering in an activated epoch of " +
                                    text(command.set));
  draft.edit<DiskSet>(command.set) = event.set;
  return {};
}

Status apply_one(Draft& draft, const SetEvict& command) {
  SP_TRY(const DiskSet* set, find_set(draft, command.set));
  if (command.epoch != set->epoch) return stale(*set);
  if (command.lost) {
    const SetEvent event = lost_copy(*set, command.epoch, command.disk, up_in(draft));
    if (!event.changed)
      return Error(Code::refused, text(command.set) + ": disk " + std::to_string(command.disk) +
                                      " does not count as complete, or nobody else acts");
    draft.edit<DiskSet>(command.set) = event.set;
    return {};
  }
  const uint32_t min_copies = draft.find<AllocationGroup>(command.set.group)->min_copies;
  const SetEvent event = command.is_cut_off || SP_PLANTED_BUG(state_evicts_below_min_copies)
                             ? evict_cut_off(*set, command.epoch, command.disk, up_in(draft))
                             : evict(*set, command.epoch, command.disk, min_copies);
  if (!event.changed)
    return Error(Code::refused, text(command.set) + ": disk " + std::to_string(command.disk) +
                                    " does not act, or too few would without it (" +
                                    std::to_string(min_copies) + " are the least)");
  draft.edit<DiskSet>(command.set) = event.set;
  return {};
}

Status apply_one(Draft& draft, const RetargetSets& command) {
  const DiskUp up = up_in(draft);
  for (const SetTarget& wanted : command.sets) {
    if (is_column(wanted.set) && draft.map().cluster.feature_level >= level_of_balanced_columns) {
      if (Status status = retarget_column(draft, wanted); !status.ok()) return status;
      continue;
    }
    SP_TRY(const DiskSet* set, find_set(draft, wanted.set));
    if (set->target != wanted.before) return stale(*set);
    const AllocationGroup& group = *draft.find<AllocationGroup>(wanted.set.group);
    if (const std::string why = check_target(draft.map(), group, wanted.before, wanted.after);
        !why.empty())
      return Error(Code::refused, text(wanted.set) + ": " + why);
    for (size_t place = 0; place < wanted.after.size(); ++place)
      if (wanted.after[place] != wanted.before[place] &&
          is_bound_to_column(draft.map(), wanted.set, place))
        return Error(Code::refused, text(wanted.set) +
                                        " is coded: its leader stays with its column, and while "
                                        "that moves the other copies stay too");
    draft.edit<DiskSet>(wanted.set) = retarget(*set, wanted.after, up, group.copies).set;
  }
  SP_PROBE(state_sets_retargeted);
  return {};
}

}  // namespace sp::state
