// sp-bench --record and --check: the file, the attachment, and what is printed.
#pragma once
#include "access/client/standalone.h"
#include "tools/bench/recorder.h"
#include "tools/cli/daemon.h"
#include "tools/cli/output.h"

namespace sp::bench {

// Both end the daemon when done.
Result<std::shared_ptr<void>> start_record(cli::Daemon& daemon, client::StandaloneOptions volume,
                                           const std::string& path, const RecorderOptions& options);
Result<std::shared_ptr<void>> start_check(cli::Daemon& daemon, client::StandaloneOptions volume,
                                          const std::string& path,
                                          const cli::OutputOptions& output);

}  // namespace sp::bench
