#include "cluster/map/group_placement.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <utility>

#include "cluster/map/band_rules.h"
#include "cluster/map/bands.h"
#include "cluster/map/copy_count.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/first_sets.h"
#include "cluster/map/heal_rules.h"
#include "cluster/map/homes.h"
#include "cluster/map/room_placement.h"
#include "cluster/map/rooms.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"

namespace sp::map {

namespace {

using Disks = std::vector<DiskId>;

bool contains(const Disks& disks, DiskId disk) {
  return std::find(disks.begin(), disks.end(), disk) != disks.end();
}

Drain drain_of(const Map& map, DiskId disk) {
  const auto row = map.disk_care.find(disk);
  return row == map.disk_care.end() ? Drain::off : row->second.drain;
}

// Of a template, where the copies of this place belong.
const std::string& placement_group_at(const Template& row, size_t place, size_t copies) {
  const std::string& own = place == 0 ? row.place_tail : row.place_head;
  const bool middle = place != 0 && place + 1 != copies;
  return middle || own.empty() ? row.place_all : own;
}

PlacementDisk candidate_of(const Map& map, const Disk& disk) {
  const NodeId node = are_drives_fault_sets(map) ? drive_of(map, disk.id) : disk.server.node;
  return {disk.id, disk.capacity_bytes, node, fault_set_of(map, disk.id)};
}

std::vector<PlacementDisk> candidates(const Map& map, const std::string& placement_group,
                                      GroupId for_group = 0, bool heals = false) {
  std::vector<PlacementDisk> out;
  const auto group = map.placement_groups.find(placement_group);
  if (group == map.placement_groups.end()) return out;
  for (const DiskId id : group->second.disks) {
    const auto disk = map.disks.find(id);
    const Drain drain = drain_for(map, id, for_group);
    if (disk == map.disks.end() || drain == Drain::on) continue;
    out.push_back(candidate_of(map, disk->second));
    out.back().keeps = drain == Drain::paused || (heals && !map.disk_serves(id));
  }
  return out;
}

bool is_same(const std::vector<PlacementDisk>& a, const std::vector<PlacementDisk>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](const auto& one, const auto& other) { return one.id == other.id; });
}

// Where fault sets leave no choice, a placement by weight misses some quotas itself.
bool is_as_placed_by_weight(const PlacementRequest& request) {
  std::map<DiskId, int> more;
  for (const Disks& set : request.current)
    for (const DiskId disk : set) --more[disk];
  for (const Disks& set : place(request).sets)
    for (const DiskId disk : set) ++more[disk];
  return std::ranges::all_of(more, [](const auto& disk) { return disk.second == 0; });
}

// Whether the shares that disks have were chosen by what they hold: then it is not for placement to
// change them. Judged without disks that have come since, and with those that go.
// `now` is the same afterwards: its sets are only lent.
bool is_balanced(const Map& map, PlacementRequest& now) {
  if (map.cluster.feature_level < level_of_balance || now.current.empty()) return false;
  std::vector<Disks> current = std::exchange(now.current, {});
  PlacementRequest before = now;
  before.current = std::move(current);
  const auto restore = [&](std::vector<PlacementDisk>& list, size_t first, size_t last) {
    std::vector<uint8_t> held(size_t{std::numeric_limits<DiskId>::max()} + 1);
    for (const Disks& set : before.current)
      for (size_t place = first; place <= last && place < set.size(); ++place) held[set[place]] = 1;
    std::erase_if(list,
                  [&](const PlacementDisk& disk) { return std::exchange(held[disk.id], 0) == 0; });
    for (const auto& [id, disk] : map.disks)
      if (held[id] != 0) list.push_back(candidate_of(map, disk));
  };
  const size_t last = now.copies - 1u;
  const bool alike = is_same(now.all, now.tail) && is_same(now.all, now.head);
  restore(before.tail, 0, alike ? last : 0);
  if (alike) {
    before.all = before.head = before.tail;
  } else {
    restore(before.head, last, last);
    restore(before.all, last < 2 ? 0 : 1, last < 2 ? last : last - 1);
  }
  const bool follows =
      follows_weights(before) ||
      (map.cluster.feature_level >= level_of_wide_placement && is_as_placed_by_weight(before));
  now.current = std::move(before.current);
  return !follows;
}

// Whether a doubling is under way, and each new set is still where the set is that it came from.
bool halves_are_together(const Map& map, const PlacementRequest& request, const Coding* coding) {
  const uint32_t whole = std::bit_floor(request.set_count);
  const std::vector<Disks>& sets = request.current;
  if (!request.wide || whole == request.set_count || sets.size() != request.set_count ||
      !std::equal(sets.begin() + whole, sets.end(), sets.begin()))
    return false;
  for (uint32_t index = whole; coding != nullptr && index < sets.size(); index += coding->data) {
    const auto band = [&](uint32_t set) {
      return band_of(map, {request.group, static_cast<uint16_t>(set / coding->data)});
    };
    const Band *const half = band(index), *const first = band(index - whole);
    if (half != nullptr && first != nullptr && half->wanted != first->wanted) return false;
  }
  return true;
}

// Lengthens the list by repeating it.
void repeat_to(std::vector<Disks>& list, size_t size) {
  list.reserve(size);
  for (size_t index = 0; list.size() < size; ++index) list.push_back(list[index]);
}

// Columns first, then each set around its leader.
PlacementResult place_coded(const Map& map, const Coding& coding, PlacementRequest& request,
                            DiskId columns_to) {
  // Of equal disks the first gets a column. In the order of ids, one node would take a rebuild.
  std::vector<PlacementDisk> disks = request.all;
  if (request.wide)
    std::sort(disks.begin(), disks.end(),
              [](const auto& a, const auto& b) { return mix64(a.id) < mix64(b.id); });
  Leads leads = lead(map, coding, disks, request.current, request.anew, columns_to);
  for (const Disks& wanted : leads.wanted)
    request.primaries.insert(request.primaries.end(), wanted.begin(), wanted.begin() + coding.data);
  PlacementResult result = place(request);
  result.columns = std::move(leads.wanted);
  if (!leads.warning.empty())
    result.warning = leads.warning + (result.warning.empty() ? "" : "; " + result.warning);
  return result;
}

constexpr uint32_t level_of_capacity_warning = 10;

PlacementResult place_copies(const Map& map, PlacementRequest& request) {
  PlacementResult result = place(request);
  // The shares that balancing has left say nothing about the capacity of the fault sets.
  const auto is_spread = [&](const Disks& set) {
    return set.size() == request.copies && !is_crowded(map, set);
  };
  if (request.keep_shares && !result.warning.empty() &&
      map.cluster.feature_level >= level_of_capacity_warning &&
      std::ranges::all_of(result.sets, is_spread)) {
    request.keep_shares = false;
    result.warning = place(request).warning;
  }
  return result;
}

PlacementResult place_sets(const Map& map, GroupId id, DiskId back, bool by_weight,
                           DiskId columns_to, bool heals) {
  const AllocationGroup& group = map.groups.at(id);
  const Template& row = map.templates.at(group.template_name);
  PlacementRequest request;
  request.set_count = group.set_count;
  request.copies = group.copies;
  request.group = id;
  request.all = candidates(map, row.place_all, id, heals);
  const auto disks_of = [&](const std::string& name) {
    return name.empty() || name == row.place_all ? request.all : candidates(map, name, id, heals);
  };
  request.tail = disks_of(row.place_tail);
  request.head = disks_of(row.place_head);
  if (map.cluster.feature_level >= level_of_homes) reserve_home(request);
  request.wide =
      is_placed_wide(map.cluster.feature_level, group.set_count, group.first_set_count != 0);
  request.displaces =
      map.cluster.feature_level >= level_of_displacing && !SP_PLANTED_BUG(map_crowds_hybrid_copies);
  request.spreads = map.cluster.feature_level >= level_of_small_clusters;
  request.nodes_are_drives = are_drives_fault_sets(map);
  request.anew = back;
  const auto stays = [&](DiskId disk) {
    return disk == back || drain_of(map, disk) == Drain::paused;
  };
  request.current.reserve(group.set_count);
  for (auto at = map.sets.lower_bound({id, 0});
       at != map.sets.end() && at->first.group == id && at->first.index < group.set_count; ++at) {
    const DiskSet& set = at->second;
    Disks target = final_target(map, set);
    if (target == set.target || stays(set.target.front()))
      target = set.acting == set.target ? set.target : without_moves(map, set, stays);
    request.current.push_back(std::move(target));
  }
  const Coding* const coding = coding_of(map, id);
  if (halves_are_together(map, request, coding)) {
    request.set_count = std::bit_floor(group.set_count);
    request.current.resize(request.set_count);
  }
  // The shares of another number of copies say nothing.
  if (coding == nullptr && fit_to_copies(map, request)) by_weight = true;
  const auto place_part = [&](PlacementRequest& part) {
    part.keep_shares = !by_weight && is_balanced(map, part);
    return coding == nullptr ? place_copies(map, part)
                             : place_coded(map, *coding, part, columns_to);
  };
  PlacementResult result =
      spans_rooms(group.copies) ? place_in_rooms(map, request, place_part) : place_part(request);
  repeat_to(result.sets, group.set_count);
  if (coding != nullptr && !result.columns.empty())
    repeat_to(result.columns, group.set_count / coding->data);
  return result;
}

}  // namespace

Status check_first_placement(const Map& map, const Template& row) {
  for (size_t place = 0; place < row.copies; ++place) {
    const std::string& name = placement_group_at(row, place, row.copies);
    const auto group = map.placement_groups.find(name);
    if (group == map.placement_groups.end() || group->second.disks.empty()) continue;
    if (candidates(map, name).empty())
      return Error(Code::refused, "template '" + row.name + "': all disks of placement group '" +
                                      name + "' are drained; add disks to the group first");
  }
  return {};
}

bool may_hold(const Map& map, const AllocationGroup& group, size_t place, DiskId disk) {
  const auto row = map.templates.find(group.template_name);
  if (row == map.templates.end()) return false;
  const auto disks =
      map.placement_groups.find(placement_group_at(row->second, place, group.copies));
  return disks != map.placement_groups.end() && disks->second.disks.contains(disk);
}

std::string check_target(const Map& map, const AllocationGroup& group, const Disks& before,
                         const Disks& after) {
  if (after.empty() || after.size() != before.size())
    return "it would have another number of copies";
  for (size_t place = 0; place < after.size(); ++place) {
    const DiskId disk = after[place];
    if (disk == before[place]) continue;
    const std::string who = "disk " + std::to_string(disk);
    if (!map.disks.contains(disk)) return who + " is not known";
    if (!may_hold(map, group, place, disk))
      return who + " is not where template " + group.template_name + " places this copy";
    if (!keeps_room(map, group, before[place], disk))
      return who + " is not in the room of the copy that it would replace";
    if (!contains(before, disk) && drain_of(map, disk) == Drain::on)
      return who + " is being drained";
  }
  Disks sorted = after;
  std::sort(sorted.begin(), sorted.end());
  if (std::adjacent_find(sorted.begin(), sorted.end()) != sorted.end())
    return "two copies would be on one disk";
  if (is_crowded(map, after) && !is_crowded(map, before))
    return "two of its " + std::to_string(group.copies) + " copies would be in one fault set";
  return {};
}

std::string check_column_target(const Map& map, const Band& band, size_t position, DiskId to) {
  if (map.cluster.feature_level < level_of_balanced_columns)
    return "columns are balanced from feature level " + std::to_string(level_of_balanced_columns) +
           " on; upgrade all nodes, then 'sp-node raise-level'";
  if (std::string why = why_not_whole(map, band); !why.empty()) return why;
  const AllocationGroup& group = map.groups.at(band.id.group);
  const std::string who = "disk " + std::to_string(to);
  if (!map.disk_serves(to)) return who + " is not up";
  if (!may_hold(map, group, 0, to))
    return who + " is not where template " + group.template_name + " places its columns";
  if (drain_of(map, to) != Drain::off) return who + " is being drained";
  Disks columns = band.columns;
  columns[position] = to;
  if (contains(band.columns, to) || is_crowded(map, columns))
    return "two of its columns would be in one fault set";
  if (position >= data_columns(band)) return {};
  // The disk will lead the column's set.
  const Disks& before =
      map.sets.at(set_of_band(band.id, data_columns(band), static_cast<uint32_t>(position))).target;
  if (before.front() != band.columns[position]) return "its disk set is getting another leader";
  Disks after = before;
  std::replace(after.begin(), after.end(), to, before.front());
  after.front() = to;
  return check_target(map, group, before, after);
}

std::vector<DiskId> without_moves(const Map& map, const DiskSet& set,
                                  const std::function<bool(DiskId)>& stays) {
  const AllocationGroup& group = map.groups.at(set.id.group);
  Disks target = set.target;
  for (const DiskId disk : set.acting) {
    if (contains(target, disk) || !stays(disk)) continue;
    for (size_t place = target.size(); place-- > 0;) {
      if (contains(set.acting, target[place]) || !may_hold(map, group, place, disk)) continue;
      if (is_bound_to_column(map, set.id, place)) continue;
      if (!keeps_room(map, group, target[place], disk)) continue;
      Disks kept = target;
      kept[place] = disk;
      if (is_crowded(map, kept) && !is_crowded(map, target)) continue;
      target = std::move(kept);
      break;
    }
  }
  return target;
}

PlacementResult place_group(const Map& map, GroupId id, DiskId back, bool by_weight,
                            DiskId columns_to) {
  return place_sets(map, id, back, by_weight, columns_to, false);
}

PlacementResult place_healed_group(const Map& map, GroupId group) {
  PlacementResult result = place_sets(map, group, 0, false, 0, true);
  for (size_t index = 0; index < result.sets.size(); ++index)
    if (is_down(map, map.sets.at({group, static_cast<uint16_t>(index)})))
      result.sets[index].clear();
  return result;
}

}  // namespace sp::map
