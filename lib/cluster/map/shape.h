// The shapes of a cluster that have rules of their own: one server, and two sides with a witness.
// A *server* is a node with disks here, whether they are up or not. Pure.
#pragma once
#include "cluster/map/link_rules.h"
#include "cluster/map/map.h"

namespace sp::map {

NodeMask nodes_with_disks(const Map& map);
NodeId only_server(const Map& map);  // 0: there are several, or none

// Of two servers or two rooms, the nodes of the side that is to win a tie: the one with the lowest
// node number. 0: the cluster has no two sides.
NodeMask first_side(const Map& map);
// A voter without disks, in a cluster with two sides.
bool is_witness(const Map& map, NodeId node);

}  // namespace sp::map
