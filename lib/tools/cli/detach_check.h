// Catches a detach from the wrong client or of the wrong volume, which the API calls a success.
#pragma once
#include "tools/cli/attachments.h"

namespace sp::cli {

// Fails if a volume is attached only to other clients, or if this client has only its namesake.
// A volume that is attached nowhere passes, so that a detach can be repeated.
Status check_detach(Remote& remote, const Reassignment& asked, ClientId client);

}  // namespace sp::cli
