// Rooms: the two halves of a cluster, each of which is to go on without the other. Pure. A returned
// name is a view of the map, and is empty for what is in neither room, such as the witness.
//
// A group with four copies *spans rooms*. Each of its sets has two copies in each room. While there
// is such a group, the nodes name two rooms at most. Other groups are placed without regard to
// rooms.
#pragma once
#include <array>
#include <optional>
#include <string_view>

#include "cluster/map/map.h"

namespace sp::map {

constexpr uint32_t level_of_rooms = 12;
constexpr uint32_t copies_per_room = limits::copies_in_rooms / 2;

constexpr bool spans_rooms(uint32_t copies) { return copies == limits::copies_in_rooms; }
bool has_group_in_rooms(const Map& map);

std::string_view room_of_node(const Map& map, NodeId node);  // also of a client host
std::string_view room_of_disk(const Map& map, DiskId disk);
// Where the copy at this place of the target belongs. Empty if the set does not span rooms.
std::string_view room_of_place(const Map& map, const DiskSet& set, size_t place);
uint64_t nodes_in(const Map& map, std::string_view room);  // a bit for each node number

// The room of the lowest node number comes first, and wins a tie. Nothing unless the nodes name
// exactly two rooms.
using Rooms = std::array<std::string_view, 2>;
std::optional<Rooms> rooms_of(const Map& map);
inline bool has_two_rooms(const Map& map) { return rooms_of(map).has_value(); }
std::string_view first_room(const Map& map);  // empty without two rooms

// Whether there is a distance between the nodes: they are in different rooms, or one is in neither.
bool are_far_apart(const Map& map, NodeId a, NodeId b);

// Whether a set of the group may get a copy on `to` for that on `from`. A place never changes its
// room.
bool keeps_room(const Map& map, const AllocationGroup& group, DiskId from, DiskId to);
size_t copies_in(const Map& map, std::string_view room, const std::vector<DiskId>& disks);

// Why the node may not have this room; empty: it may. The text goes on from "node 3 ".
std::string why_not_room(const Map& map, NodeId node, std::string_view room);
// Why a template may not begin to keep four copies on its disks; empty: it may.
std::string why_not_in_rooms(const Map& map, const Template& row);

}  // namespace sp::map
