// What sp-status says of disks that serve and are not as they should be, and of data that no copy
// has whole.
#pragma once
#include <vector>

#include "api/findings.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

void disk_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                   int64_t now_ms, Findings& findings);

}  // namespace sp::mgmt
