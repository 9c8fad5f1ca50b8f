// The placement of a group that spans rooms (map/rooms.h). Pure; the same on every node.
//
// Each room is placed by itself, with two copies, so no change in one room moves a copy in the
// other. The two results are interleaved, and the rooms lead alternate sets. That spreads the
// primaries evenly, and neither room sends more over the link than the other.
#pragma once
#include <functional>

#include "cluster/map/map.h"
#include "cluster/map/placement.h"

namespace sp::map {

// `whole` has the disks and the current copies of both rooms. `place_room` gets those of one.
PlacementResult place_in_rooms(
    const Map& map, const PlacementRequest& whole,
    const std::function<PlacementResult(PlacementRequest& of_room)>& place_room);

}  // namespace sp::map
