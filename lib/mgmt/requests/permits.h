// What a caller may do inside the calls that its role allows. The errors have Reason::forbidden.
#pragma once
#include "mgmt/requests/context.h"

namespace sp::mgmt {

// Before the call runs: by its rule, and by the marks of its members (api/schema.h).
Status check_call(Context& context, const Call& call);
// Every command of a request passes here. Of a confined caller, a command is refused unless it is
// known to concern only that caller. A call of several commands asks before the first one, too.
Status check_command(Context& context, const map::Command& command);
// False only for a tenant, and a name that it may not use.
bool may_give_name(const Context& context, const std::string& name);
// Before any client is asked to detach.
Status check_reassignment(Context& context, const map::ReassignBeside& wish);

}  // namespace sp::mgmt
