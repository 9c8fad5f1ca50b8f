// What the commands about hosts share with those about sealed secrets (map/sealing.h).
#pragma once
#include "consensus/state/draft.h"
#include "platform/base/result.h"

namespace sp::state {

// As map::check_secrets. Of a sealed secret it checks only that the map has its key.
Status check_stored_secrets(const Draft& draft, const map::TargetHost& host,
                            const map::HostSecret& secrets);
// Follows each command that sets or removes a secret. `in_clear`: the Raft log has got one in
// clear.
void secrets_changed(Draft& draft, bool in_clear);

}  // namespace sp::state
