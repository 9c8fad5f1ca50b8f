// Who makes a request. Plain values.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "api/call.h"
#include "cluster/map/token_rules.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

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

}  // namespace sp::mgmt
