#include "cluster/map/link_rules.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <tuple>

#include "cluster/map/rooms.h"
#include "platform/base/planted.h"

namespace sp::map {

namespace {

// The number of copies in `group` that act in the end, if this copy leads. Each earlier copy that
// it reaches recovers and takes the lead, so the worst of these heirs counts.
size_t lasting_copies(const SetCopies& set, const LinkMatrix& links, NodeMask group, size_t lead) {
  const NodeMask reached = group & ~links.cut_from(set.copies[lead].node);
  size_t count = 0, of_heirs = SIZE_MAX;
  for (size_t place = 0; place < set.copies.size(); ++place) {
    if ((reached & mask_of(set.copies[place].node)) == 0) continue;
    ++count;
    if (place < lead && !SP_PLANTED_BUG(links_evict_primary_that_returns))
      of_heirs = std::min(of_heirs, lasting_copies(set, links, group, place));
  }
  return of_heirs == SIZE_MAX ? count : of_heirs;
}

// The nodes that some of `nodes` do not reach.
NodeMask cut_from_any(const LinkMatrix& links, NodeMask nodes) {
  NodeMask cut = 0;
  for (const NodeId node : nodes_of(nodes)) cut |= links.cut_from(node);
  return cut;
}

std::vector<NodeMask> candidate_groups(const LinkMatrix& links, NodeMask nodes,
                                       const std::array<NodeMask, 2>& rooms) {
  std::vector<NodeMask> groups;
  for (const NodeId hub : nodes_of(nodes)) {
    const NodeMask all = nodes & ~links.cut_from(hub);
    for (const NodeMask group : {all, all & ~(rooms[1] & cut_from_any(links, all & rooms[0])),
                                 all & ~(rooms[0] & cut_from_any(links, all & rooms[1]))})
      if (std::ranges::count(groups, group) == 0) groups.push_back(group);
  }
  return groups;
}

}  // namespace

std::vector<NodeId> nodes_of(NodeMask mask) {
  std::vector<NodeId> nodes;
  for (; mask != 0; mask &= mask - 1) nodes.push_back(static_cast<NodeId>(std::countr_zero(mask)));
  return nodes;
}

void LinkMatrix::cut(NodeId a, NodeId b) {
  if (a == b) return;
  cut_.at(a) |= mask_of(b);
  cut_.at(b) |= mask_of(a);
}

SetCopies copies_of(const Map& map, const DiskSet& set, const DiskUp& is_usable) {
  SetCopies found{{}, std::max<uint32_t>(map.groups.at(set.id.group).min_copies, 1)};
  std::vector<DiskId> seen;
  for (const auto* const disks : {&set.target, &set.acting, &set.base}) {
    for (const DiskId disk : *disks) {
      if (std::ranges::count(seen, disk) != 0 || !map.disks.contains(disk)) continue;
      seen.push_back(disk);
      if (!is_usable(disk)) continue;
      found.copies.push_back({map.disks.at(disk).server.node,
                              std::ranges::count(set.base, disk) != 0,
                              std::ranges::count(set.acting, disk) != 0});
    }
  }
  return found;
}

Holdings holdings_of(const Map& map, const DiskUp& is_usable) {
  Holdings holdings;
  for (const auto& [id, set] : map.sets) holdings.sets.push_back(copies_of(map, set, is_usable));
  for (const auto& [id, band] : map.bands) {
    Holdings::Columns& columns = holdings.bands.emplace_back();
    columns.needed = band.columns.size() - parity_columns;
    for (const DiskId disk : band.columns) {
      if (map.disks.contains(disk) && is_usable(disk))
        columns.nodes.push_back(map.disks.at(disk).server.node);
    }
  }
  if (const auto rooms = rooms_of(map); rooms && has_group_in_rooms(map))
    holdings.rooms = {nodes_in(map, (*rooms)[0]), nodes_in(map, (*rooms)[1])};
  return holdings;
}

Served served_by(const Holdings& holdings, const LinkMatrix& links, NodeMask group) {
  const auto is_member = [group](NodeId node) { return (group & mask_of(node)) != 0; };
  Served served;
  for (const SetCopies& set : holdings.sets) {
    bool is_readable = false, is_writable = false;
    for (size_t place = 0; place < set.copies.size() && !is_writable; ++place) {
      const SetCopies::Copy& copy = set.copies[place];
      if (!is_member(copy.node)) continue;
      if (!copy.is_complete && !SP_PLANTED_BUG(links_rank_ignores_complete_copies)) continue;
      is_readable = true;
      is_writable = lasting_copies(set, links, group, place) >= set.min_copies;
    }
    served.writable += is_writable ? 1 : 0;
    served.readable += is_readable ? 1 : 0;
  }
  for (const Holdings::Columns& band : holdings.bands) {
    const auto there = static_cast<size_t>(std::ranges::count_if(band.nodes, is_member));
    served.readable += there >= band.needed ? 1 : 0;
  }
  return served;
}

KeptGroup best_group(const Holdings& holdings, const LinkMatrix& links, NodeMask nodes,
                     const GroupPreference& preference) {
  // The last part is higher for lower node numbers.
  using Rank = std::tuple<Served, bool, bool, int, int, int64_t, NodeMask>;
  std::optional<Rank> best_rank;
  KeptGroup best;
  const auto rooms =
      SP_PLANTED_BUG(links_ignore_rooms) ? std::array<NodeMask, 2>() : holdings.rooms;
  for (const NodeMask group : candidate_groups(links, nodes, rooms)) {
    int64_t faults = 0;
    NodeMask mirrored = 0;
    for (const NodeId node : nodes_of(group)) {
      faults += preference.faults.at(node);
      mirrored |= mask_of(static_cast<NodeId>(limits::nodes_max - node));
    }
    const Served served = served_by(holdings, links, group);
    const bool joins_rooms_well = (cut_from_any(links, group & rooms[0]) & group & rooms[1]) == 0;
    const bool is_in_first_room = (group & rooms[0]) != 0;
    const Rank rank{served,
                    joins_rooms_well,
                    is_in_first_room,
                    std::popcount(group),
                    std::popcount(group & preference.in_use),
                    -faults,
                    mirrored};
    if (best_rank && rank < *best_rank) continue;
    best_rank = rank;
    best = {group, served};
  }
  if (best.served.writable == 0) best.nodes = nodes;
  return best;
}

Leaver choose_leaver(const SetCopies& set, const LinkMatrix& links) {
  // Complete copies that do not act take over only from the last one that does.
  const bool is_alone = std::ranges::count(set.copies, true, &SetCopies::Copy::is_acting) == 1;
  std::optional<size_t> of_primary;
  size_t of_others = 0;
  for (size_t place = 0; place < set.copies.size(); ++place) {
    const SetCopies::Copy& copy = set.copies[place];
    if (!copy.is_acting && !(is_alone && copy.is_complete)) continue;
    const size_t count = lasting_copies(set, links, ~NodeMask{0}, place);
    if (copy.is_acting && !of_primary)
      of_primary = count;
    else
      of_others = std::max(of_others, count);
  }
  if (!of_primary || std::max(*of_primary, of_others) < set.min_copies) return Leaver::nobody;
  return of_others > *of_primary ? Leaver::primary : Leaver::missed_copy;
}

}  // namespace sp::map
