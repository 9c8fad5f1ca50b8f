// Calls that go to single services. Rows of the table in calls.cc.
#pragma once
#include "api/calls.h"

namespace sp::api {

// calls_requests.cc
void all_active_requests(const ContextPtr& context);
void client_active_requests(const ContextPtr& context);
void disk_active_requests(const ContextPtr& context);
// calls_retrim.cc
void disk_retrim(const ContextPtr& context);

}  // namespace sp::api
