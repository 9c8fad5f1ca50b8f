// What the roles of a node (map/node_key.h) allow, and their names. Pure.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "platform/base/result.h"

namespace sp::map {

uint32_t roles_of(const Map& map, NodeId node);  // 0 for a host that is no node
// The roles that the node needs for its vote, its disks, its portals and its running services.
uint32_t roles_in_use(const Map& map, NodeId node);
uint32_t role_for(ServiceKind kind);  // 0: every node may run such a service
uint32_t role_for(const Service& service);

// A confined node reaches only the volumes that the management service has attached to it.
constexpr bool is_confined(uint32_t roles) { return roles == 0; }

std::vector<std::string> role_names(uint32_t roles);  // always with "client"
Result<uint32_t> parse_roles(const std::vector<std::string>& names);

}  // namespace sp::map
