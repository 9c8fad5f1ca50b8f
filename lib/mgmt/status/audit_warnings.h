// The findings about the audit log and about sealed secrets of hosts. Pure.
#pragma once
#include "api/findings.h"
#include "cluster/map/map.h"
#include "mgmt/planning/api_names.h"

namespace sp::audit {
class Store;
}

namespace sp::mgmt {

// `store` is that of the service `self`, or null.
void audit_warnings(const map::Map& map, ServiceId self, const audit::Store* store, int64_t now_ms,
                    Findings& findings);
void secret_warnings(const map::Map& map, Findings& findings);

}  // namespace sp::mgmt
