// What every command that attaches a volume for itself tells client::Standalone, from the
// configuration: who it is, and where its beacon is.
#pragma once
#include "access/client/standalone.h"
#include "tools/cli/config.h"

namespace sp::cli {

// Claims a client number of this host for as long as the process lives.
Result<client::StandaloneOptions> standalone_options(const Config& config, const NodeConfig& node);

}  // namespace sp::cli
