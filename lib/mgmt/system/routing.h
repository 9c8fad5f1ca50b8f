// Calls with the prefix MultiCluster/, in a system: they act on volumes and snapshots of all
// members.
//
// The member that is asked finds the owner (locator.h), and passes the call on with the prefix
// AtOwner/. The owner passes nothing on. It claims the names that the call would give, and runs it.
// If the volume has moved meanwhile and nothing was changed, the first member looks again.
// Thread rule: the reactor's.
#pragma once
#include <string_view>

#include "mgmt/calls.h"

namespace sp::api {

// `path` is that of the call, without prefixes. The caller may make the call.
void route_call(const ContextPtr& context, const Call& call, std::string_view path);
// Cinder takes a snapshot with the prefix, and then updates it without. Whether this request, which
// has no prefix, is such an update of a snapshot in another member.
bool updates_new_snapshot(Context& context, const Call& call);
// At the owner. `asker` is the member whose numbers the clients of the request have.
void run_at_owner(const ContextPtr& context, const Call& call, ClusterId asker);

// system_lists.cc. The rows of all members; it fails if one is unreachable.
bool is_system_list(const Call& call);
void gather_list(const ContextPtr& context, std::string_view path);

// system_reassign.cc
bool is_reassign(const Call& call);
const Value& reassign_items(const Value& json);
std::string with_reassign_items(const Value& json, const Value::Array& items);
// Before a request goes to another owner. False: it has failed.
bool check_own_clients(Context& context);
// At the owner: turns the clients of `asker` into those of this cluster, and then runs `then`.
void translate_clients(const ContextPtr& context, const Call& call, ClusterId asker,
                       std::function<void()> then);

}  // namespace sp::api
