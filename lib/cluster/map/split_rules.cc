#include "cluster/map/split_rules.h"

#include <algorithm>
#include <bit>
#include <set>

#include "cluster/map/band_rules.h"
#include "cluster/map/set_rules.h"
#include "platform/base/planted.h"

namespace sp::map {

size_t disk_count_of(const Map& map, const AllocationGroup& group) {
  const Template& row = map.templates.at(group.template_name);
  std::set<std::string> names{row.place_all, row.place_tail, row.place_head};
  std::vector<DiskId> disks;
  for (const std::string& name : names) {
    if (const auto found = map.placement_groups.find(name); found != map.placement_groups.end())
      disks.insert(disks.end(), found->second.disks.begin(), found->second.disks.end());
  }
  std::sort(disks.begin(), disks.end());
  return static_cast<size_t>(std::unique(disks.begin(), disks.end()) - disks.begin());
}

uint32_t sets_for_disks(size_t disk_count, uint32_t copies) {
  uint32_t count = default_sets_least;
  while (count < limits::sets_per_group_max &&
         size_t{count} * copies < copies_per_disk_least * disk_count)
    count *= 2;
  return count;
}

bool splits_by_itself(const AllocationGroup& group) {
  const uint32_t first = group.first_set_count != 0 ? group.first_set_count : group.set_count;
  return group.sets_wanted == sets_by_disks ||
         (group.sets_wanted == 0 && first >= default_sets_least);
}

uint32_t set_count_goal(const Map& map, const AllocationGroup& group) {
  const uint32_t least = std::bit_ceil(group.set_count);
  uint32_t goal = group.sets_wanted;
  if (splits_by_itself(group)) {
    goal = sets_for_disks(disk_count_of(map, group), group.copies);
    while (goal > least && map.sets.size() - group.set_count + goal > cluster_sets_max) goal /= 2;
  }
  if (coding_of(map, group.id) != nullptr) goal = std::min(goal, coded_sets_max);
  return std::max(goal, least);
}

uint32_t next_to_split(const AllocationGroup& group) {
  return group.set_count - std::bit_floor(group.set_count);
}

uint32_t left_to_split(const AllocationGroup& group) {
  return std::bit_floor(group.set_count) - next_to_split(group);
}

std::string why_not_split(const Map& map, const AllocationGroup& group, uint32_t count) {
  if (const Coding* const coding = coding_of(map, group.id); coding != nullptr) {
    if (coding->ending != 0) return "its erasure coding is being undone";
  }
  const uint32_t next = next_to_split(group);
  for (uint32_t index = next; index < next + count; ++index) {
    const auto set = map.sets.find({group.id, static_cast<uint16_t>(index)});
    const bool is_placed = set != map.sets.end();
    if (!is_placed || !may_decide(set->second, group.min_copies))
      return "disk set " + std::to_string(group.id) + "." + std::to_string(index) +
             (is_placed ? " takes no writes" : " has no disks");
  }
  return {};
}

VolumeId ending_of(const Map& map, SetId set) {
  const Coding* const coding = coding_of(map, set.group);
  if (coding == nullptr) return 0;
  if (coding->ending != 0 || coding->thawing == 0) return coding->ending;
  const uint32_t next = next_to_split(map.groups.at(set.group));
  return set.index >= next && set.index < next + coding->thawing_sets ? coding->thawing : 0;
}

SplitRows split_rows(const Map& map, GroupId id, uint32_t count) {
  SplitRows rows{map.groups.at(id), {}, {}, {}};
  const uint32_t next = next_to_split(rows.group), whole = std::bit_floor(rows.group.set_count);
  const Coding* const coding = coding_of(map, id);
  for (uint32_t index = next; index < next + count; ++index) {
    const SetId set{id, static_cast<uint16_t>(index)};
    const SetId half{id, static_cast<uint16_t>(index + whole)};
    rows.sets.emplace_back(map.sets.at(set)).id = half;
    const auto loss = map.losses.find(set);
    if (loss != map.losses.end() && !SP_PLANTED_BUG(split_forgets_loss))
      rows.losses.emplace_back(loss->second).set = half;
    if (coding != nullptr && index % coding->data == 0)
      rows.bands.emplace_back(map.bands.at(column_of_set(set, coding->data).band)).id =
          column_of_set(half, coding->data).band;
  }
  if (rows.group.first_set_count == 0) rows.group.first_set_count = rows.group.set_count;
  rows.group.set_count += count;
  return rows;
}

void follow_splits(Map& map, GroupId id, SetCount known) {
  const auto group = map.groups.find(id);
  if (group == map.groups.end() || known.first > group->second.set_count) return;
  const Coding* const coding = coding_of(map, id);
  // The sets of a band split together.
  const uint32_t step = coding == nullptr ? 1 : coding->data;
  const uint32_t goal = (known.least + step - 1) / step * step;
  while (group->second.set_count < goal) {
    const uint32_t count = std::min(goal - group->second.set_count, left_to_split(group->second));
    const SplitRows rows = split_rows(map, id, count);
    group->second = rows.group;
    for (const DiskSet& row : rows.sets) map.sets[row.id] = row;
    for (const Loss& row : rows.losses) map.losses[row.set] = row;
    for (const Band& row : rows.bands) map.bands[row.id] = row;
  }
}

}  // namespace sp::map
