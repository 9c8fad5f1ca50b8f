// The findings DISK-LOCKED and ENCRYPTION. A disk that nobody wants encrypted gives none. Pure.
#pragma once
#include <vector>

#include "api/findings.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

bool is_locked(const wire::Stranger& stranger);
bool is_locked(const std::vector<member::ServiceReport>& reports, const map::Disk& disk);

void encryption_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                         Findings& findings);

}  // namespace sp::mgmt
