// What the calls about tenants and those about tokens share.
#pragma once
#include <vector>

#include "api/value.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

// The members "quota" and "usage", into an open object.
void put_quota(Json& json, const map::Tenant& tenant, const map::TenantUsage& usage);
// A list of the names of those that still exist.
void put_volume_names(Json& json, const map::Map& map, const std::vector<VolumeId>& volumes);

}  // namespace sp::mgmt
