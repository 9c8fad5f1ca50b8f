// What sp-status says of healing (mgmt/healing.h): why it waits, and which disks it has drained.
#pragma once
#include "api/findings.h"
#include "mgmt/healing.h"

namespace sp::api {

void healing_warnings(const map::Map& map, const HealingWatch& watch, io::Instant now,
                      int64_t now_ms, Findings& findings);

}  // namespace sp::api
