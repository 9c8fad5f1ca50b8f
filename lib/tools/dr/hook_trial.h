// The trial of the `vm` hook at the site that stands by. Only sp-dr runs hooks, and never on the
// word of the other site. So sp-dr stores the result, and the other site asks for that before a
// switch (backup/sites/dr_obstacles.h). Thread rule: the command's.
#pragma once
#include "tools/dr/site.h"

namespace sp::dr {

// Checks the file of the hook, and calls `ready` for each machine that has a point here.
// With `stores`, the other site can learn the result.
Status try_hook(Site& site, bool stores);

}  // namespace sp::dr
