// Passes calls with the prefixes RemoteCommand/ and AllClusters/ on to other members of the system.
//
// The member that runs a call judges it by the role and the tenant of its caller. A call that is
// passed on holds a thread of HTTP, so it counts as a wait, and each member has a share of these.
// A member that gets a call passes it on only to the owner of its volume (routing.h).
// Thread rule: the reactor's.
#pragma once
#include <string_view>

#include "mgmt/calls.h"

namespace sp::api {

// A cloud starts many virtual machines at once, and CloudStack repeats no call. A member that hangs
// must still leave places for the others.
constexpr uint32_t passed_per_member_max = 24, passed_max = 32;
// Members that hang can take all of these places, also with searches for their volumes. Further
// requests get *spare* places. Such a request fails at once if it needs a *loaded* member: one that
// owes so many answers. So a member that hangs holds no spare place, or only a few.
constexpr uint32_t spare_places_max = 8, loaded_from = 3;
static_assert(loaded_from < spare_places_max / 2);  // the share of tenants
bool has_spare_place(Context& context);
bool is_loaded(const Core& core, ClusterId member);
Error loaded_error(const map::Map& map, ClusterId member);  // Code::no_space

// `call`: the path without its prefixes.
void pass_to_member(const ContextPtr& context, const map::SystemMember& member,
                    std::string_view call);
void pass_to_all(const ContextPtr& context, std::string_view call);

// The call runs at `owner` with the prefix AtOwner/ (routing.h). `owner` may be this cluster.
// `done` gets the answer, and ends the request. ask_owner() needs a place of wait_for_members();
// pass_to_owner() takes its own, and fails the request if there is none.
void ask_owner(const ContextPtr& context, ClusterId owner, std::string_view call, std::string json,
               const std::function<void(Response)>& done);
void pass_to_owner(const ContextPtr& context, ClusterId owner, std::string_view call,
                   std::string json, const std::function<void(Response)>& done);
// The request counts as waiting for other members while the result lives. Null: it has failed.
std::shared_ptr<void> wait_for_members(Context& context);
// Puts a step of peers.h to each other active member. The request fails if too many wait already.
using PeerAnswers = std::map<ClusterId, Result<Value>>;
void ask_all_peers(const ContextPtr& context, std::string_view step, const std::string& json,
                   const std::function<void(const PeerAnswers&)>& done);
void fail_for_member(Context& context, const Error& error);  // an error of peers.h
std::string error_name_in(const Response& response);         // empty for a success

// Why a call for this member fails, and what to do about it.
std::string unreachable_text(const map::SystemMember& member, const std::string& trouble);

}  // namespace sp::api
