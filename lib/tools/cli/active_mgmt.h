// Whether the management service of one node is the active one: what a floating address follows
// (sp-mgmt(8)). Only that service is asked, once and briefly, so that a daemon can ask often.
// Blocking; for one thread.
#pragma once
#include "platform/base/result.h"
#include "tools/cli/options.h"

namespace sp::cli {

// Code::transient: another one is active. Code::unreachable: it does not answer, or has no lease:
// then it cannot know whether it was replaced.
Status check_active_mgmt(const ClusterOptions& cluster);

}  // namespace sp::cli
