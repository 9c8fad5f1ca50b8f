// The node service of CSI: it formats, mounts and grows the devices of sp-block on one worker, and
// mounts shares. It never asks the cluster, and keeps no state. Each call can be repeated, also by
// another process. Thread rule: that of Methods. The Worker outlives the table.
#pragma once
#include "platform/base/ids.h"
#include "platform/base/log.h"
#include "tools/csi/busy_linux.h"
#include "tools/csi/methods.h"

namespace sp::csi {

// A worker cannot ask the cluster why its writes wait.
inline constexpr char waiting_advice[] =
    "; if sp-status shows that the cluster is full, free some space, or give up the unwritten data "
    "with 'sp-attach VOLUME --detach --force' or 'sp-share update SHARE --wait-for-room 0': see A "
    "FULL CLUSTER in sp-kubernetes(7)";

struct Worker {
  NodeId number;
  std::string block_dir;
  Log& log;
  BusyNames busy{waiting_advice};
};

void add_node_methods(Methods& methods, Worker& worker);

}  // namespace sp::csi
