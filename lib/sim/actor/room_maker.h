// RoomMaker: the administrator of a cluster that is too full to heal. The clients discard their
// volumes, and what is in the trash is deleted for good. The disks of such a run refuse writes long
// before the cluster would empty the trash by itself.
//
// Runs in the world, outside of any host. Thread rule: the world's.
#pragma once
#include "sim/cluster/cluster.h"

namespace sp::sim {

class RoomMaker {
 public:
  explicit RoomMaker(Cluster& cluster) : cluster_(cluster) {}

  void start();
  void stop() { is_stopped_ = true; }
  bool has_started() const { return cluster_.empties_volumes; }

 private:
  void empty_trash();

  Cluster& cluster_;
  bool is_stopped_ = false;
};

}  // namespace sp::sim
