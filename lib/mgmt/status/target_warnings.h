// Findings about exports, shares, portals and the services that serve them. Pure.
#pragma once
#include <cstdint>

#include "mgmt/status/parts.h"

namespace sp::mgmt {

// Writes the member "targets": how many of the target services that are needed are up. Needed are
// those that are home to a portal and, while there are shares, those of NFS that have ever run.
void put_targets(Json& json, const map::Map& map, const Reports& reports, int64_t now_ms,
                 Findings& findings);

}  // namespace sp::mgmt
