// Who makes a request, and who may make a call. Plain values.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "cluster/map/token_rules.h"

namespace sp::api {

using Role = map::TokenRole;

struct Caller {
  uint32_t token_id = 0;  // 0: root on the local socket, or unknown
  std::string name;       // empty: unknown
  Role role = Role::host;
  std::string tenant;  // empty: none
  NodeId node = 0;     // of the role host
  // Of a call across members: the member that was asked, and has checked the use of its clients.
  ClusterId asker = 0;
  // Of the role host, if the token is of another member (system/host_tokens.h): that member, whose
  // number `node` is, and the list of the token.
  ClusterId home = 0;
  map::VolumesElsewhere volumes{};

  // It sees only a part of the cluster (scope.h).
  bool is_confined() const { return role == Role::host || !tenant.empty(); }
};

// Which confined callers may make a call. Such a call lists only what Context::sees.
enum class Scope : uint8_t {
  cluster,  // none
  tenants,
  tenants_and_hosts,
  platforms,  // hosts, and tenants that may attach volumes to nodes
};

struct CallRule {
  std::optional<Role> least_role;  // none: the row lacks its rule, and nobody may make the call
  Scope scope = Scope::cluster;
};

constexpr CallRule needs(Role least_role, Scope scope = Scope::cluster) {
  return {least_role, scope};
}

}  // namespace sp::api
