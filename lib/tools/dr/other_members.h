// What a plan has to know of the other members, if this site is a system (sp-system(7)). A member
// that does not answer gets a warning, and is no reason to refuse.
#pragma once
#include <string>

#include "tools/dr/choice.h"
#include "tools/vcctl/cluster.h"

namespace sp::dr {

// The other site keeps one term and one list of machines for a plan, whichever member speaks.
// `here`: how the plan calls this site. This member must not have the plan yet.
Status check_no_member_has(vcctl::Cluster& cluster, const std::string& plan,
                           const std::string& here);
// Code::refused if another member has volumes of one of these machines, which are alive.
Status check_none_is_split(vcctl::Cluster& cluster, const care::Estate& estate,
                           const Members& machines);

}  // namespace sp::dr
