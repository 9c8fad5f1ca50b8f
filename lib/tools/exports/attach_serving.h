// sp-attach as a client of its own, which serves its volumes over NBD, NVMe/TCP or iSCSI.
#pragma once
#include <string>

#include "tools/cli/attachments.h"
#include "tools/cli/daemon.h"

struct Serving {
  std::string socket, nvmf, iscsi, wait_for_room;
  sp::cli::DaemonOptions daemon;

  void add(sp::cli::Options& options);
  bool is_asked_for() const { return !socket.empty() || !nvmf.empty() || !iscsi.empty(); }
  // Attaches, serves until a signal, and detaches. The exit code.
  int run(sp::cli::Remote& remote, sp::cli::Reassignment asked, const char* rights,
          const sp::cli::Config& config, const sp::cli::NodeConfig& node) const;
};
