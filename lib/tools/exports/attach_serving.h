// sp-attach as a client of its own, which serves its volumes over NBD, NVMe/TCP or iSCSI.
#pragma once
#include <string>

#include "tools/cli/attachments.h"
#include "tools/cli/daemon.h"

namespace sp::cli {

struct Serving {
  std::string socket, nvmf, iscsi, wait_for_room;
  DaemonOptions daemon;

  void add(Options& options);
  bool is_asked_for() const { return !socket.empty() || !nvmf.empty() || !iscsi.empty(); }
  // Attaches, serves until a signal, and detaches. The exit code.
  int run(Remote& remote, Reassignment asked, const char* rights, const Config& config,
          const NodeConfig& node) const;
};

}  // namespace sp::cli
