// What a caller may do inside the calls that its role allows. Each function returns true if it has
// failed the request with the error `forbidden`.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

// Before the call runs: by its rule, its path and the members of its JSON.
bool refuse_call(Context& context, const Call& call);
// Every command of a request passes here. Of a confined caller, a command is refused unless it is
// known to concern only that caller. A call of several commands asks before the first one, too.
bool refuse_command(Context& context, const map::Command& command);
// False only for a tenant, and a name that it may not use.
bool may_give_name(const Context& context, const std::string& name);
// Before any client is asked to detach.
bool refuse_reassignment(Context& context, const map::ReassignBeside& wish);

}  // namespace sp::api
