// All calls, steps between members and background jobs. lib/registry.cmake writes these functions.
#pragma once
#include "mgmt/requests/context.h"
#include "mgmt/requests/job.h"
#include "mgmt/system/peers.h"

namespace sp::mgmt {

std::vector<CallRows> registered_calls();
std::vector<StepRows> registered_steps();
std::vector<JobSpec> registered_jobs();

}  // namespace sp::mgmt
