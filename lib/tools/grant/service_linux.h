// The service sp-grant. It opens files for the services that are not root, as the rules allow, and
// passes them the descriptors (platform/io/grant_linux.h). The kernel says which user asks.
//
// Each request has a thread, since the open of a failing drive can hang.
#pragma once
#include "tools/cli/options.h"
#include "tools/cli/output.h"

namespace sp::grant {

// Serves the listening socket that systemd has passed. Returns only on an error.
Status serve(const cli::ClusterOptions& cluster);
Status print_rules(const cli::ClusterOptions& cluster, const cli::OutputOptions& output);

}  // namespace sp::grant
