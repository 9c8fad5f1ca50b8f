// Calls that go to single services. Rows of the table in calls.cc.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

// calls/requests.cc
void all_active_requests(const ContextPtr& context);
void client_active_requests(const ContextPtr& context);
void disk_active_requests(const ContextPtr& context);
// calls/retrim.cc
void disk_retrim(const ContextPtr& context);

}  // namespace sp::api
