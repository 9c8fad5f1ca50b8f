// RoomAdmin: the administrator of a cluster in two rooms. If sp.toml does not name the rooms yet,
// it converts the cluster at a random moment: the rooms first, then the fourth copy. It also checks
// that placement wants two copies of each set in each room.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <string>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class RoomAdmin final : public Actor {
 public:
  // The conversion begins within `period`.
  RoomAdmin(Cluster& cluster, io::Duration period) : cluster_(cluster), period_(period) {}

  void start() override;
  void clear() override {}
  std::string waits_for() const override;
  std::string check() override;

 private:
  void convert();

  Cluster& cluster_;
  io::Duration period_;
  std::string refusal_;  // the last one
  uint64_t checked_index_ = 0;
};

}  // namespace sp::sim
