// The two services of sp-csi(8). Each returns only if it cannot start, and otherwise ends the
// process at a signal. Thread rule: the main thread, before any other exists.
#pragma once
#include "tools/cli/options.h"
#include "tools/csi/share_settings.h"

namespace sp::csi {

struct ServiceOptions {
  cli::ClusterOptions cluster;
  std::string socket;  // empty: the default of the service
  bool verbose = false;
  bool is_in_pod = false, evicts = false;  // of the Helm chart
  ShareSettings shares;
};

Error run_controller(const ServiceOptions& options);
Error run_worker(const ServiceOptions& options);
// For the uninstallation of the chart. Unlike the services, it returns.
Status run_worker_removal(const ServiceOptions& options);

}  // namespace sp::csi
