#include "cluster/map/node_roles.h"

#include <algorithm>

#include "cluster/map/target_rules.h"
#include "platform/base/client_id.h"

namespace sp::map {

namespace {

struct NamedRole {
  std::string_view name;
  uint32_t bit;
};
constexpr NamedRole named_roles[] = {{"voter", node_role::voter},
                                     {"server", node_role::server},
                                     {"mgmt", node_role::mgmt},
                                     {"target", node_role::target},
                                     {"client", 0}};

}  // namespace

uint32_t roles_of(const Map& map, NodeId node) {
  if (is_host(node)) return 0;
  const auto row = map.node_keys.find(node);
  return row == map.node_keys.end() ? node_role::all : row->second.roles;
}

uint32_t roles_in_use(const Map& map, NodeId node) {
  const auto row = map.nodes.find(node);
  uint32_t roles = row != map.nodes.end() && row->second.voting ? node_role::voter : 0;
  for (const auto& [id, service] : map.services) {
    if (id.node == node && service.up) roles |= role_for(service);
  }
  for (const auto& [id, disk] : map.disks) {
    if (disk.server.node == node) roles |= node_role::server;
  }
  for (const auto& [address, portal] : map.portals) {
    if (portal.home != 0 && service_of_client(portal.home).node == node) roles |= node_role::target;
  }
  return roles;
}

uint32_t role_for(ServiceKind kind) {
  if (kind == ServiceKind::server) return node_role::server;
  return kind == ServiceKind::mgmt ? node_role::mgmt : 0;
}

uint32_t role_for(const Service& service) {
  return role_for(service.id.kind) | (protocol_of(service) ? node_role::target : 0);
}

std::vector<std::string> role_names(uint32_t roles) {
  std::vector<std::string> names;
  for (const NamedRole& role : named_roles) {
    if ((roles & role.bit) == role.bit) names.emplace_back(role.name);
  }
  return names;
}

Result<uint32_t> parse_roles(const std::vector<std::string>& names) {
  uint32_t roles = 0;
  for (const std::string& name : names) {
    const auto* const role = std::ranges::find(named_roles, name, &NamedRole::name);
    if (role == std::end(named_roles) && name != "all")
      return Error(Code::invalid, "'" + name.substr(0, 40) + "' is not a role of a node: " +
                                      "use voter, server, mgmt, target, client or all");
    roles |= name == "all" ? node_role::all : role->bit;
  }
  return roles;
}

}  // namespace sp::map
