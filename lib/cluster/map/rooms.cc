#include "cluster/map/rooms.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/heal_rules.h"
#include "platform/base/planted.h"

namespace sp::map {

bool has_group_in_rooms(const Map& map) {
  return std::ranges::any_of(map.groups,
                             [](const auto& row) { return spans_rooms(row.second.copies); });
}

std::string_view room_of_node(const Map& map, NodeId node) {
  if (const auto row = map.nodes.find(node); row != map.nodes.end()) return row->second.room;
  const auto host = map.client_hosts.find(node);
  return host == map.client_hosts.end() ? std::string_view() : host->second.room;
}

std::string_view room_of_disk(const Map& map, DiskId disk) {
  const auto row = map.disks.find(disk);
  return row == map.disks.end() ? std::string_view() : room_of_node(map, row->second.server.node);
}

std::string_view room_of_place(const Map& map, const DiskSet& set, size_t place) {
  const auto group = map.groups.find(set.id.group);
  if (group == map.groups.end() || !spans_rooms(group->second.copies)) return {};
  return place < set.target.size() ? room_of_disk(map, set.target[place]) : std::string_view();
}

uint64_t nodes_in(const Map& map, std::string_view room) {
  uint64_t nodes = 0;
  for (const auto& [id, node] : map.nodes)
    if (node.room == room && id <= limits::nodes_max) nodes |= uint64_t{1} << id;
  return nodes;
}

std::optional<Rooms> rooms_of(const Map& map) {
  Rooms rooms;
  for (const auto& [id, node] : map.nodes) {
    if (node.room.empty() || node.room == rooms[0] || node.room == rooms[1]) continue;
    if (!rooms[1].empty()) return std::nullopt;
    rooms[rooms[0].empty() ? 0 : 1] = node.room;
  }
  return rooms[1].empty() ? std::nullopt : std::optional(rooms);
}

std::string_view first_room(const Map& map) { return rooms_of(map).value_or(Rooms())[0]; }

bool are_far_apart(const Map& map, NodeId a, NodeId b) {
  return room_of_node(map, a) != room_of_node(map, b);
}

bool keeps_room(const Map& map, const AllocationGroup& group, DiskId from, DiskId to) {
  return !spans_rooms(group.copies) || room_of_disk(map, from) == room_of_disk(map, to) ||
         SP_PLANTED_BUG(map_lets_place_change_room);
}

size_t copies_in(const Map& map, std::string_view room, const std::vector<DiskId>& disks) {
  return static_cast<size_t>(
      std::ranges::count_if(disks, [&](DiskId disk) { return room_of_disk(map, disk) == room; }));
}

std::string why_not_room(const Map& map, NodeId node, std::string_view room) {
  const std::string_view now = room_of_node(map, node);
  if (room == now) return {};
  if (map.cluster.feature_level < level_of_rooms)
    return fmt::format(
        "cannot be in a room below feature level {}: upgrade all nodes, then run "
        "'sp-node raise-level'",
        level_of_rooms);
  constexpr std::string_view allowed =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
  if (room.size() >= limits::name_bytes_max || room.find_first_not_of(allowed) != room.npos)
    return "needs a room name of fewer than 200 letters, digits, '_', '-' and '.'";
  if (!has_group_in_rooms(map)) return {};
  if (room.empty()) {
    const auto is_there = [node](const auto& disk) { return disk.second.server.node == node; };
    if (std::ranges::none_of(map.disks, is_there)) return {};
    return fmt::format(
        "has disks, and stays in room {0} while a template keeps 4 copies: set room = \"{0}\" in "
        "its sp.toml, then run 'sp-node reload'",
        now);
  }
  std::set<std::string_view> others;
  for (const auto& [id, other] : map.nodes)
    if (id != node && !other.room.empty()) others.insert(other.room);
  if (others.size() < 2 || others.contains(room)) return {};
  return fmt::format(
      "cannot be in a third room, {}, while a template keeps 4 copies: name room {} or {}, or "
      "none for a witness",
      room, *others.begin(), *others.rbegin());
}

std::string why_not_in_rooms(const Map& map, const Template& row) {
  const auto rooms = rooms_of(map);
  if (!rooms)
    return "4 copies need exactly two rooms: set 'room' for each node with disks in sp.toml, then "
           "run 'sp-node reload'";
  for (const std::string* own : {&row.place_head, &row.place_tail})
    if (!own->empty() && *own != row.place_all)
      return "4 copies must all be in one placement group: leave out --place-head and --place-tail";
  std::vector<DiskId> disks;
  for (const DiskId disk : map.placement_groups.at(row.place_all).disks) {
    if (drain_for(map, disk, 0) != Drain::off || map.disks.at(disk).capacity_bytes == 0) continue;
    if (room_of_disk(map, disk).empty())
      return fmt::format(
          "disk {} is on node {}, which is in neither room: set 'room' in its sp.toml, then run "
          "'sp-node reload'",
          disk, map.disks.at(disk).server.node);
    disks.push_back(disk);
  }
  for (const std::string_view room : *rooms)
    if (copies_in(map, room, disks) < copies_per_room)
      return fmt::format("4 copies need two disks of room {} in placement group '{}': add some",
                         room, row.place_all);
  return {};
}

}  // namespace sp::map
