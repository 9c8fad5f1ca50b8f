// The controller's part in the life of the workers of the Helm chart. It answers their records
// (worker_record.h), and removes the hosts of nodes that Kubernetes has deleted.
//
// It remembers nothing, and each change of a record names the version that was judged. So several
// controllers may run. Thread rule: a thread of its own, which it blocks.
#pragma once
#include "api/client.h"
#include "platform/base/log.h"

namespace sp::csi {

[[noreturn]] void run_admission(api::ClientOptions access, Log& log);

// For the end of the chart. Code::refused, without a change, while a worker has a volume.
Status remove_all_workers(api::ClientOptions access, Log& log);

}  // namespace sp::csi
