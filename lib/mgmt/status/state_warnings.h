// What sp-status warns of that has to do with the agreed state and the disks: disks that servers
// refuse, as they come out of another state, and copies of the state that are missing.
#pragma once
#include <cstdint>
#include <vector>

#include "api/findings.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

void state_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                    Findings& findings);

}  // namespace sp::mgmt
