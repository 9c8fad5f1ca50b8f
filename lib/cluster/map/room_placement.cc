#include "cluster/map/room_placement.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/rooms.h"

namespace sp::map {

namespace {

PlacementRequest part_in(const Map& map, std::string_view room, PlacementRequest request) {
  std::vector<uint8_t> is_there(limits::disks_max);
  for (const auto& [id, disk] : map.disks)
    is_there.at(id) = room_of_node(map, disk.server.node) == room ? 1 : 0;
  request.copies = copies_per_room;
  std::erase_if(request.all, [&](const PlacementDisk& disk) { return is_there[disk.id] == 0; });
  request.head = request.tail = request.all;
  for (std::vector<DiskId>& set : request.current)
    std::erase_if(set, [&](DiskId disk) { return is_there.at(disk) == 0; });
  return request;
}

}  // namespace

PlacementResult place_in_rooms(
    const Map& map, const PlacementRequest& whole,
    const std::function<PlacementResult(PlacementRequest& of_room)>& place_room) {
  // By name, because the first room changes when nodes come and go.
  std::set<std::string_view> names;
  for (const auto& [id, node] : map.nodes)
    if (!node.room.empty()) names.insert(node.room);
  PlacementResult result;
  const auto warn = [&result](const std::string& text) {
    result.warning += (result.warning.empty() ? "" : "; ") + text;
  };
  std::vector<std::vector<std::vector<DiskId>>> parts;
  for (const std::string_view room : names) {
    PlacementRequest request = part_in(map, room, whole);
    PlacementResult part = place_room(request);
    if (!part.warning.empty()) warn(fmt::format("room {}: {}", room, part.warning));
    parts.push_back(std::move(part.sets));
  }
  if (names.size() < 2) warn("the second room has no node: add two servers there");
  const auto outside = std::ranges::find_if(
      whole.all, [&map](const PlacementDisk& disk) { return room_of_disk(map, disk.id).empty(); });
  if (outside != whole.all.end())
    warn(
        fmt::format("disk {} gets no copies, because its node is in neither room: set 'room' in "
                    "sp.toml, then run 'sp-node reload'",
                    outside->id));
  result.sets.resize(whole.set_count);
  for (size_t index = 0; index < whole.set_count; ++index) {
    for (size_t place = 0; place < copies_per_room * parts.size(); ++place) {
      const std::vector<DiskId>& part = parts[(index + place) % parts.size()][index];
      const size_t own_place = place / parts.size();
      if (own_place < part.size()) result.sets[index].push_back(part[own_place]);
    }
  }
  return result;
}

}  // namespace sp::map
