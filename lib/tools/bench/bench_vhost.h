// One run of sp-bench --vhost: connect to a vhost-user-blk socket, load, measure, print.
#pragma once
#include "tools/bench/bench_run.h"

namespace sp::bench {

// As start_run(). It needs no cluster, so the back end may be that of another product.
Result<std::shared_ptr<void>> start_vhost_run(cli::Daemon& daemon, const std::string& path,
                                              const RunOptions& options,
                                              const cli::OutputOptions& output);

}  // namespace sp::bench
