// What sp-status says of healing (mgmt/planning/healing.h): why it waits, and which disks it has
// drained.
#pragma once
#include "api/findings.h"
#include "mgmt/planning/healing.h"

namespace sp::mgmt {

void healing_warnings(const map::Map& map, const HealingWatch& watch, io::Instant now,
                      int64_t now_ms, Findings& findings);

}  // namespace sp::mgmt
