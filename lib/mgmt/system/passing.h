// Passes calls with the prefixes RemoteCommand/ and AllClusters/ on to other members of the system.
//
// The member that runs a call judges it by the role and the tenant of its caller. A call that is
// passed on holds a thread of HTTP, so it counts as a wait, and each member has a share of these.
// A call is passed on once: a member that gets it runs it itself.
// Thread rule: the reactor's.
#pragma once
#include <string_view>

#include "mgmt/calls.h"

namespace sp::api {

constexpr uint32_t passed_per_member_max = 8, passed_max = 32;

// `call`: the path without its prefixes.
void pass_to_member(const ContextPtr& context, const map::SystemMember& member,
                    std::string_view call);
void pass_to_all(const ContextPtr& context, std::string_view call);

// Why a call for this member fails, and what to do about it.
std::string unreachable_text(const map::SystemMember& member, const std::string& trouble);

}  // namespace sp::api
