// Tokens of the role host in other members of the system.
//
// Only the member of the token knows its *rights*: its node, its tenant and its list of volumes.
// The list is too long for a header. So the member that runs a call asks for the rights, each time,
// and judges the call by the usual rules (scope.h). Thread rule: the reactor's.
#pragma once
#include <string>

#include "mgmt/requests/context.h"
#include "mgmt/system/peers.h"

namespace sp::mgmt {

// False for a host's token that has nothing in other members. Its calls do not depend on them.
bool may_have_volumes_elsewhere(const map::Map& map, const Caller& caller);
// False for a host of which no volume is known to be in another member.
bool needs_other_members(const map::Map& map, const Caller& caller);

struct HostRights {
  NodeId node = 0;  // 0: the token is unknown or has another role, so it has no rights
  std::string tenant{};
  Packed<map::VolumesElsewhere> volumes{};
  void fields(Schema& v) {
    v("node", node, as::optional);
    if (node == 0) return;
    v("tenant", tenant);
    v("volumes", volumes);
  }
};
HostRights rights_of_host(const map::Map& map, uint32_t token_id);
Caller host_with_rights(const map::Map& map, ClusterId home, const HostRights& rights);
// Gives the caller its rights.
Task<Status> fetch_host_rights(Context& context, const Call* call);

// Removes the volumes of other members from `names`, and yields them. What no member has stays in
// `names`. It fails if a member that may have one of them is silent.
Task<Result<map::VolumesElsewhere>> take_volumes_elsewhere(Context& context,
                                                           std::vector<std::string>& names);

}  // namespace sp::mgmt
