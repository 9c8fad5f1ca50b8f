// Tokens of the role host in other members of the system.
//
// Only the member of the token knows its *rights*: its node, its tenant and its list of volumes.
// The list is too long for a header. So the member that runs a call asks for the rights, each time,
// and judges the call by the usual rules (scope.h). Thread rule: the reactor's.
#pragma once
#include <functional>
#include <string>

#include "mgmt/calls.h"

namespace sp::api {

// False for a host's token that has nothing in other members. Its calls do not depend on them.
bool may_have_volumes_elsewhere(const map::Map& map, const Caller& caller);
// False for a host of which no volume is known to be in another member.
bool needs_other_members(const map::Map& map, const Caller& caller);

// As JSON. A token that is unknown, or has another role, has no rights.
std::string host_rights_json(const map::Map& map, uint32_t token_id);
Caller host_with_rights(const map::Map& map, ClusterId home, const Value& rights);
// Gives the caller its rights and runs `then`, or fails the request.
void fetch_host_rights(const ContextPtr& context, const Call& call, std::function<void()> then);

// Removes the volumes of other members from the member "volumes" of the request, and gives them to
// `then`. The request fails if a member that may have one of them is silent.
void take_volumes_elsewhere(const ContextPtr& context,
                            std::function<void(map::VolumesElsewhere)> then);

// `member` is of a release that refuses all tokens of other members' hosts. Code::refused.
Error knows_no_host_tokens(const map::Map& map, ClusterId member);

}  // namespace sp::api
