#include "cluster/map/heal_rules.h"

#include <algorithm>
#include <set>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/rooms.h"
#include "cluster/map/stop_check.h"
#include "platform/base/planted.h"

namespace sp::map {

namespace {

const DiskCare& care_of_disk(const Map& map, DiskId disk) {
  static const DiskCare none;
  const auto row = map.disk_care.find(disk);
  return row == map.disk_care.end() ? none : row->second;
}

bool is_listed(const std::vector<DiskId>& disks, DiskId disk) {
  return std::find(disks.begin(), disks.end(), disk) != disks.end();
}

bool is_in(GroupId wanted, GroupId group) { return wanted == 0 || wanted == group; }

std::set<DiskId> disks_of_template(const Map& map, const Template& row) {
  std::set<DiskId> disks;
  for (const std::string* used : {&row.place_all, &row.place_tail, &row.place_head})
    if (const auto group = map.placement_groups.find(*used); group != map.placement_groups.end())
      disks.insert(group->second.disks.begin(), group->second.disks.end());
  return disks;
}

std::set<DiskId> disks_of_group(const Map& map, GroupId group) {
  return disks_of_template(map, map.templates.at(map.groups.at(group).template_name));
}

bool has_places(const Map& map, DiskId disk) {
  for (const auto& [id, set] : map.sets)
    if (is_listed(set.target, disk)) return true;
  return !columns_on(map, disk).empty();
}

// The disk is healed, except for sets that were down at that time.
bool was_passed_over(const Map& map, DiskId disk, GroupId group) {
  if (map.cluster.feature_level < level_of_healing_by_template || !is_healed(map, disk) ||
      map.codings.contains(group))
    return false;
  for (auto at = map.sets.lower_bound({group, 0}); at != map.sets.end() && at->first.group == group;
       ++at)
    if (is_listed(at->second.target, disk)) return true;
  return false;
}

std::string disk_on_node(const Map& map, DiskId disk) {
  return "disk " + std::to_string(disk) + " on node " +
         std::to_string(map.disks.at(disk).server.node);
}

// The other sets of a replicated template are healed without those that are down.
bool has_copies_to_rebuild(const Map& map, const std::vector<DiskId>& disks, GroupId group) {
  if (map.codings.contains(group)) return false;
  for (auto at = map.sets.lower_bound({group, 0}); at != map.sets.end() && at->first.group == group;
       ++at) {
    const DiskSet& set = at->second;
    if (!is_down(map, set) && std::ranges::find_first_of(set.target, disks) != set.target.end())
      return true;
  }
  return false;
}

std::string only_copy_among(const Map& map, const std::vector<DiskId>& disks, GroupId group) {
  if (SP_PLANTED_BUG(heal_gives_up_only_copy) || has_copies_to_rebuild(map, disks, group))
    return {};
  for (const auto& [id, set] : map.sets) {
    if (!is_in(group, id.group) || !is_down(map, set)) continue;
    const auto held = std::ranges::find_first_of(set.base, disks);
    if (held == set.base.end()) continue;
    return "disk " + std::to_string(*held) + " has a complete copy of disk set " +
           std::to_string(id.group) + '.' + std::to_string(id.index) +
           ", and no disk that is up has one";
  }
  for (const auto& [id, band] : map.bands) {
    if (!is_in(group, id.group) || columns_serving(map, band) >= data_columns(band)) continue;
    const auto held = std::ranges::find_first_of(band.columns, disks);
    if (held == band.columns.end()) continue;
    return "disk " + std::to_string(*held) + " has a column without which " + band_text(id) +
           " cannot be read";
  }
  return {};
}

// A drained disk that is down counts until its copies are rebuilt. The map does not say whose copy
// a set lacks, so it counts while any rebuild runs.
std::string other_fault_set(const Map& map, const std::vector<DiskId>& disks) {
  const std::string first = fault_set_of(map, disks.front());
  for (const DiskId disk : disks)
    if (fault_set_of(map, disk) != first && !SP_PLANTED_BUG(heal_ignores_fault_sets))
      return "more than one fault set is affected: " + disk_on_node(map, disks.front()) + " and " +
             disk_on_node(map, disk) + " are down";
  for (const auto& [disk, care] : map.disk_care) {
    if (care.drain != Drain::on || !map.disks.contains(disk) || map.disk_serves(disk) ||
        fault_set_of(map, disk) == first)
      continue;
    if (!is_rebuilding(map) && !SP_PLANTED_BUG(heal_only_once)) break;
    return "more than one fault set is affected: " + disk_on_node(map, disk) +
           " is down too, and copies are still being rebuilt";
  }
  return {};
}

// The disks among which the copies of `healed` are rebuilt.
std::set<DiskId> disks_beside(const Map& map, GroupId group, DiskId healed) {
  std::set<DiskId> disks = disks_of_group(map, group);
  std::erase_if(disks,
                [&](DiskId disk) { return !keeps_room(map, map.groups.at(group), healed, disk); });
  return disks;
}

// One list for each room of `disks` if the group spans rooms, else one list.
std::vector<std::set<DiskId>> scopes_of_healing(const Map& map, GroupId group,
                                                const std::vector<DiskId>& disks) {
  std::vector<std::set<DiskId>> scopes;
  for (const DiskId disk : disks)
    if (std::ranges::none_of(scopes, [disk](const auto& scope) { return scope.contains(disk); }))
      scopes.push_back(disks_beside(map, group, disk));
  return scopes;
}

std::string mass_outage(const Map& map, GroupId group, const std::set<DiskId>& scope) {
  size_t all = 0, down = 0;
  std::set<std::string> fault_sets;
  for (const DiskId disk : scope) {
    if (!map.disks.contains(disk) || drain_for(map, disk, group) == Drain::on) continue;
    ++all;
    if (map.disk_serves(disk)) continue;
    ++down;
    fault_sets.insert(fault_set_of(map, disk));
  }
  if (fault_sets.size() < 2 || 2 * down < all || SP_PLANTED_BUG(heal_ignores_fault_sets)) return {};
  const AllocationGroup& row = map.groups.at(group);
  const std::string room(spans_rooms(row.copies) ? room_of_disk(map, *scope.begin()) : "");
  return "more than one fault set is affected, and " + std::to_string(down) + " of the " +
         std::to_string(all) + " disks of template " + row.template_name +
         (room.empty() ? "" : " in room " + room) + " are down";
}

// Without scopes, any node with a disk counts.
NodeId node_in_maintenance(const Map& map, int64_t now_ms,
                           const std::vector<std::set<DiskId>>& scopes) {
  for (const auto& [node, row] : map.maintenance) {
    const auto is_there = [&, node = node](const auto& disk) {
      const auto has_it = [&disk](const auto& scope) { return scope.contains(disk.first); };
      return disk.second.server.node == node &&
             (scopes.empty() || std::ranges::any_of(scopes, has_it));
    };
    if (is_in_maintenance(row, now_ms) && std::ranges::any_of(map.disks, is_there)) return node;
  }
  return 0;
}

struct CopySpread {
  size_t disks = 0, nodes = 0, fault_sets = 0;
};

// A band has 0 for a column without a disk.
CopySpread spread_over(const Map& map, const std::vector<DiskId>& disks) {
  std::set<DiskId> distinct(disks.begin(), disks.end());
  distinct.erase(0);
  std::set<std::string> fault_sets;
  std::set<NodeId> nodes;
  for (const DiskId disk : distinct) {
    fault_sets.insert(fault_set_of(map, disk));
    if (const auto row = map.disks.find(disk); row != map.disks.end())
      nodes.insert(row->second.server.node);
  }
  return {distinct.size(), nodes.size(), fault_sets.size()};
}

}  // namespace

uint32_t heal_after_s(const Cluster& cluster) {
  return cluster.heal_after_s != 0 ? cluster.heal_after_s : heal_after_s_default;
}

uint64_t move_rate(const Cluster& cluster) {
  if (cluster.feature_level < level_of_healing) return 0;
  return cluster.move_bytes_per_second != 0 ? cluster.move_bytes_per_second
                                            : move_bytes_per_second_default;
}

bool is_healed(const Map& map, DiskId disk) {
  const DiskCare& care = care_of_disk(map, disk);
  return care.healed_ms != 0 && care.drain == Drain::on;
}

bool is_returning(const Map& map, DiskId disk) {
  const DiskCare& care = care_of_disk(map, disk);
  return care.healed_ms != 0 && care.drain == Drain::off;
}

Drain drain_for(const Map& map, DiskId disk, GroupId group) {
  const DiskCare& care = care_of_disk(map, disk);
  return care.unhealed_groups.contains(group) ? Drain::off : care.drain;
}

DiskCare healed_care(const Map& map, DiskId disk, const HealDisks& command) {
  DiskCare care = care_of_disk(map, disk);
  if (care.drain != Drain::on) {
    care.disk = disk;
    care.drain = Drain::on;
    care.healed_ms = std::max<int64_t>(command.now_ms, 1);
    for (const auto& [name, row] : map.templates)
      if (disks_of_template(map, row).contains(disk)) care.unhealed_groups.insert(row.group);
  }
  std::erase_if(care.unhealed_groups, [&](GroupId group) { return is_in(command.group, group); });
  return care;
}

bool is_down(const Map& map, const DiskSet& set) {
  return std::ranges::none_of(set.base, [&map](DiskId disk) { return map.disk_serves(disk); });
}

std::vector<DiskId> disks_to_heal(const Map& map, GroupId group) {
  std::set<DiskId> disks;
  for (const auto& [name, row] : map.templates) {
    if (!is_in(group, row.group)) continue;
    for (const DiskId id : disks_of_template(map, row)) {
      if (map.disk_serves(id) || !map.disks.contains(id)) continue;
      const Drain drain = drain_for(map, id, row.group);
      if (drain == Drain::off || (drain == Drain::paused && has_places(map, id)) ||
          was_passed_over(map, id, row.group))
        disks.insert(id);
    }
  }
  return {disks.begin(), disks.end()};
}

std::optional<Obstacle> obstacle_to_healing(const Map& map, const std::vector<DiskId>& disks,
                                            int64_t now_ms, GroupId group) {
  if (map.cluster.feature_level < level_of_healing)
    return Obstacle{Hindrance::off,
                    "healing needs feature level " + std::to_string(level_of_healing)};
  if (map.cluster.healing_off) return Obstacle{Hindrance::off, "healing is turned off"};
  if (disks.empty()) return std::nullopt;
  if (std::string why = only_copy_among(map, disks, group); !why.empty())
    return Obstacle{Hindrance::only_copy, std::move(why)};
  const auto scopes =
      group == 0 ? std::vector<std::set<DiskId>>() : scopes_of_healing(map, group, disks);
  if (std::string why = group == 0 ? other_fault_set(map, disks) : ""; !why.empty())
    return Obstacle{Hindrance::fault_sets, std::move(why)};
  for (const std::set<DiskId>& scope : scopes)
    if (std::string why = mass_outage(map, group, scope); !why.empty())
      return Obstacle{Hindrance::fault_sets, std::move(why)};
  if (const NodeId node = node_in_maintenance(map, now_ms, scopes); node != 0)
    return Obstacle{Hindrance::maintenance, "node " + std::to_string(node) + " is in maintenance"};
  for (const DiskId disk : disks)
    if (care_of_disk(map, disk).drain == Drain::paused)
      return Obstacle{Hindrance::paused, "the drain of disk " + std::to_string(disk) +
                                             " is paused; 'sp-disk drain " + std::to_string(disk) +
                                             "' continues it"};
  return std::nullopt;
}

std::string why_not_healed_to(const Map& map, GroupId group, const std::vector<DiskId>& healed,
                              const std::vector<DiskId>& before, const std::vector<DiskId>& after) {
  if (spans_rooms(map.groups.at(group).copies)) {
    for (const DiskId disk : before) {
      const std::string_view room = room_of_disk(map, disk);
      if (!room.empty() && copies_in(map, room, after) <
                               std::min<size_t>(copies_in(map, room, before), copies_per_room))
        return "template " + map.groups.at(group).template_name +
               " has too few other disks in room " + std::string(room);
    }
  }
  if (std::ranges::find_first_of(after, healed) == after.end()) {
    if (after == before) return {};
    const CopySpread old = spread_over(map, before), next = spread_over(map, after);
    if (next.disks >= old.disks && next.fault_sets >= old.fault_sets) {
      if (next.nodes >= old.nodes) return {};
      return "template " + map.groups.at(group).template_name +
             " has too few other disks on different nodes";
    }
  }
  return "template " + map.groups.at(group).template_name +
         " has too few other disks in different fault sets";
}

bool is_rebuilding(const Map& map) {
  for (const auto& [id, set] : map.sets)
    if (!set.recovering.empty() && set.acting.size() < set.target.size()) {
      const auto serving =
          std::ranges::count_if(set.target, [&map](DiskId disk) { return map.disk_serves(disk); });
      if (set.acting.size() < static_cast<size_t>(serving)) return true;
    }
  for (const auto& [id, band] : map.bands)
    for (size_t i = 0; i < band.columns.size(); ++i)
      if (band.columns[i] != band.wanted[i] && !map.disk_serves(band.columns[i]) &&
          map.disk_serves(band.wanted[i]))
        return true;
  return false;
}

}  // namespace sp::map
