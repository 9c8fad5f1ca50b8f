// What sp-status warns of for the sake of applications: volumes that are attached, and served by
// nobody or with an earlier size.
#pragma once
#include "api/findings.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

void client_warnings(const map::Map& map, Findings& findings);
void small_device_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                           Findings& findings);
// Volumes that are attached to this node, but for those of processes that end with it.
std::vector<std::string> attached_to(const map::Map& map, NodeId node);

}  // namespace sp::mgmt
