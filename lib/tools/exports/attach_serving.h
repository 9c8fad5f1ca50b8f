// sp-attach as a client of its own, which serves its volumes over NBD, vhost-user, NVMe/TCP or
// iSCSI.
#pragma once
#include <string>

#include "tools/cli/attachments.h"
#include "tools/cli/daemon.h"

namespace sp::cli {

struct Serving {
  std::string socket, vhost, nvmf, iscsi, wait_for_room;
  DaemonOptions daemon;

  void add(Options& options);
  bool uses_network() const { return !nvmf.empty() || !iscsi.empty(); }
  bool is_asked_for() const { return !socket.empty() || !vhost.empty() || uses_network(); }
  // Attaches, serves until a signal, and detaches. The exit code.
  int run(Remote& remote, Reassignment asked, const char* rights, const Config& config,
          const NodeConfig& node) const;
};

}  // namespace sp::cli
