// The service of sp-api-proxy(8): takes requests in plain HTTP on loopback, and sends them by TLS
// to the active management service. It has no secret of its own, and never uses clear text.
// A request is sent again only where it is known to have done nothing.
// Thread rule: start and destroy it on the daemon's thread. It serves on threads of its own.
#pragma once
#include "tools/cli/daemon.h"

namespace sp::https {

// `state_file`: keeps the newest trust list for the next start; may be empty.
Result<std::shared_ptr<void>> start_proxy(cli::Daemon& daemon, const cli::ClusterOptions& cluster,
                                          const io::Address& listen, const std::string& state_file);

}  // namespace sp::https
