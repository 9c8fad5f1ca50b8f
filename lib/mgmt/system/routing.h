// Calls with the prefix MultiCluster/, in a system: they act on volumes and snapshots of all
// members.
//
// The member that is asked finds the owner (locator.h), and passes the call on with the prefix
// AtOwner/. The owner passes nothing on. It claims the names that the call would give, and runs it.
// If the volume has moved meanwhile and nothing was changed, the first member looks again.
// Thread rule: the reactor's.
#pragma once
#include <string_view>

#include "mgmt/requests/context.h"

namespace sp::mgmt {

// `path` is that of the call, without the prefixes that choose members. The caller may make the
// call.
Reply route_call(Context& context, const Call* call, std::string path);
// Cinder takes a snapshot with the prefix, and then updates it without. Whether this request, which
// has no prefix, is such an update of a snapshot in another member.
bool updates_new_snapshot(Context& context, const Call& call);
// At the owner. `asker` is the member whose numbers the clients of the request have.
Reply run_at_owner(Context& context, const Call* call, ClusterId asker);

// system_lists.cc. The rows of all members; it fails if one is unreachable.
Reply gather_list(Context& context, std::string path);

// system_reassign.cc
const Value& reassign_items(const Value& json);
std::string with_reassign_items(const Value& json, const Value::Array& items);
// Before a request goes to another owner.
Status check_own_clients(Context& context);
// At the owner: turns the clients of `asker` into those of this cluster.
Task<Status> translate_clients(Context& context, const Call* call, ClusterId asker);

}  // namespace sp::mgmt
