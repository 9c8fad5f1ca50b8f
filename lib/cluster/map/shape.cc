#include "cluster/map/shape.h"

#include <algorithm>
#include <bit>

#include "cluster/map/rooms.h"

namespace sp::map {

NodeMask nodes_with_disks(const Map& map) {
  NodeMask nodes = 0;
  for (const auto& [id, disk] : map.disks) nodes |= mask_of(disk.server.node);
  return nodes;
}

// Placement asks this for each copy. In most clusters the last disk tells at once.
NodeId only_server(const Map& map) {
  if (map.disks.empty()) return 0;
  const NodeId node = map.disks.rbegin()->second.server.node;
  const auto is_there = [node](const auto& disk) { return disk.second.server.node == node; };
  return std::ranges::all_of(map.disks, is_there) ? node : NodeId{0};
}

NodeMask first_side(const Map& map) {
  if (has_two_rooms(map)) return nodes_in(map, first_room(map));
  const NodeMask servers = nodes_with_disks(map);
  return std::popcount(servers) == 2 ? mask_of(nodes_of(servers).front()) : 0;
}

bool is_witness(const Map& map, NodeId node) {
  const auto row = map.nodes.find(node);
  const auto is_there = [node](const auto& disk) { return disk.second.server.node == node; };
  return row != map.nodes.end() && row->second.voting &&
         std::ranges::none_of(map.disks, is_there) && first_side(map) != 0;
}

}  // namespace sp::map
