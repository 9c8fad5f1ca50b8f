// 'sp-csi join-worker', the first container of a worker's pod. It loads the kernel modules, and
// makes the worker a host of the cluster, unless it is one already (worker_record.h).
// Thread rule: the main thread, which it blocks.
#pragma once
#include "tools/cli/options.h"

namespace sp::csi {

// It waits without a limit, and reports each obstacle as an event of the pod. The variables
// NODE_NAME, POD_NAME and POD_UID say where it runs. `way` is "ublk", "nbd", or empty for either.
Status join_worker(const cli::ClusterOptions& cluster, const std::string& way);

}  // namespace sp::csi
