#include "cluster/map/rooms.h"

#include <algorithm>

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

}  // namespace sp::map
