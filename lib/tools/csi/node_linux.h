// The node service of CSI: it formats, mounts and grows the devices of sp-block on one worker. It
// never asks the cluster, and keeps no state. Each call can be repeated, also by another process.
// Thread rule: that of Methods. The Worker outlives the table.
#pragma once
#include "platform/base/ids.h"
#include "platform/base/log.h"
#include "tools/csi/busy_linux.h"
#include "tools/csi/methods.h"

namespace sp::csi {

struct Worker {
  NodeId number;
  std::string block_dir;
  Log& log;
  BusyNames busy{};
};

void add_node_methods(Methods& methods, Worker& worker);

}  // namespace sp::csi
