// Calls for what this system does otherwise than the one that the API was made for, or not at all.
// Each of them says what is so here, or why it cannot be done. Rows of the table in calls.cc.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

// calls/vags.cc: a volume allocation group is the disk sets of a template.
void vag_list(const ContextPtr& context);
void vag_update(const ContextPtr& context);
void volume_update_vag(const ContextPtr& context);
void snapshot_update_vag(const ContextPtr& context);
// calls/otherwise.cc
void volume_acquire(const ContextPtr& context);
void snapshot_rebase(const ContextPtr& context);

}  // namespace sp::api
