// The definition hooks, which are in the directory of the freeze hooks. One runs without a shell as
// `HOOK definition VOLUME...`, reads nothing, and prints the definition.
// Thread rule: the command's. The GuardedHooks outlive the result.
#pragma once
#include "backup/volumecare/defining.h"
#include "tools/vcctl/guarded_hooks.h"

namespace sp::vcctl {

keeper::Inquire definition_hooks(GuardedHooks& hooks);

}  // namespace sp::vcctl
