// One run of sp-bench: attach, load, measure, print, detach.
#pragma once
#include <memory>
#include <string>

#include "access/client/standalone.h"
#include "tools/bench/load.h"
#include "tools/cli/daemon.h"
#include "tools/cli/output.h"

namespace sp::bench {

struct RunOptions {
  std::string volume;
  LoadOptions load;
  bool force = false;
  std::optional<DirectWrites> direct_writes;  // none: as the node's configuration says
  std::chrono::milliseconds timeout{30000};   // of attaching
};

// How sp-bench attaches the volume. Each job adds the rights that it needs.
Result<client::StandaloneOptions> attachment_options(const cli::Config& config,
                                                     const cli::NodeConfig& node,
                                                     const RunOptions& options);

// Ends the daemon when done, with an error when any operation failed.
Result<std::shared_ptr<void>> start_run(cli::Daemon& daemon, client::StandaloneOptions volume,
                                        const LoadOptions& load, const cli::OutputOptions& output);

}  // namespace sp::bench
