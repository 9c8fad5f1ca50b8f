// What no caller of the API may do to locks (map/lock.h), whatever its role.
// Thread rule: the reactor's.
#pragma once
#include "mgmt/requests/core.h"

namespace sp::mgmt {

// Code::refused: the command would set a lock or its clock, or harm a locked snapshot. The state
// refuses the latter too, but by then a request may have done its other parts.
// Code::exists: it would add a snapshot to a locked point, which could make that point unusable.
Status check_locks_stay(Core& core, const map::Command& command);

}  // namespace sp::mgmt
