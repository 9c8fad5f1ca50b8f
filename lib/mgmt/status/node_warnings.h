// What sp-status warns of beside what is down: clocks that differ, two hosts with one number,
// copies that a moved drive has brought together.
#pragma once
#include <vector>

#include "api/findings.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

void node_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                   const wire::ClusterTime& time, Findings& findings);

}  // namespace sp::mgmt
