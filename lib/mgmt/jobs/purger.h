// The deletions that this service makes without a request. Thread rule: one reactor.
#pragma once
#include "mgmt/requests/job.h"

namespace sp::mgmt {

// Proposes the deletion unless `pending` has the volume, and keeps it there until the outcome is
// known. The job's next look finds it due again after a failure. False: it was pending already.
bool begin_purge(Job& job, std::set<VolumeId>& pending, VolumeId volume, map::Command command);

}  // namespace sp::mgmt
