// HealingAdmin: the administrator who makes the delay of healing so short that ordinary faults
// outlast it, and sets the rate of moves. When the faults are over, healing is turned off. The
// management service still has to take the healed disks back into use.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <cstdint>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class HealingAdmin final : public Actor {
 public:
  // `after_s` 0: there is no such administrator. `move_mib`: a second; 0: the default.
  HealingAdmin(Cluster& cluster, uint32_t after_s, uint32_t move_mib)
      : cluster_(cluster), after_s_(after_s), move_mib_(move_mib) {}

  void start() override;
  void clear() override { clearing_ = true; }
  bool cleared() const override { return !has_asked_ || cleared_; }
  std::string waits_for() const override { return "healing is not turned off"; }

 private:
  void act();
  void send(const std::string& json);

  Cluster& cluster_;
  uint32_t after_s_, move_mib_;
  bool is_open_ = false, has_asked_ = false, clearing_ = false, cleared_ = false;
};

}  // namespace sp::sim
