// The verb drain of sp-system: begins a move for each virtual machine and snapshot of a member.
#pragma once
#include "tools/admin/system_verbs.h"

namespace sp::cli {

// Returns the exit code, which is exit_refused if something stays. It may be run again.
int drain_member(Remote& remote, const SystemValues& values);

}  // namespace sp::cli
