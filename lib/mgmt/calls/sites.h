// Calls about other sites (backup/volumecare/site_config.h). A location is a site, and has one
// cluster.
#pragma once
#include "backup/volumecare/site_config.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

Result<Sites> sites_in(const map::Map& map);
Result<Site> site_named(const map::Map& map, const std::string& name);

}  // namespace sp::mgmt
