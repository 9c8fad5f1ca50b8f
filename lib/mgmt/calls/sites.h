// Calls about other sites (backup/volumecare/site_config.h). A location is a site, and has one
// cluster.
#pragma once
#include "backup/volumecare/site_config.h"
#include "mgmt/calls.h"

namespace sp::api {

Result<Sites> sites_in(const map::Map& map);
Result<Site> site_named(const map::Map& map, const std::string& name);
// Sets keys of a bucket, which is made where it is not. `then` runs when that is agreed.
void set_in_bucket(const ContextPtr& context, const map::SetBucket& set,
                   std::function<void()> then);

}  // namespace sp::api
