// SplitAdmin: the administrator who doubles the disk sets of all templates while their volumes are
// in use. The management service does the splitting.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <cstdint>
#include <string>

#include "platform/io/random.h"
#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class SplitAdmin final : public Actor {
 public:
  // The doublings are asked for at random moments within `period`.
  SplitAdmin(Cluster& cluster, uint32_t doublings, io::Duration period);

  void start() override;
  void clear() override { clearing_ = true; }
  // What has to be over before the cluster is at rest; empty: nothing.
  std::string waits_for() const override;

 private:
  void act_later();
  void act();

  Cluster& cluster_;
  uint32_t doublings_, done_ = 0, open_ = 0;
  io::Duration period_;
  io::SeededRandom random_;
  io::Instant unknown_until_;  // a request that nobody answered may take effect
  bool clearing_ = false;
};

}  // namespace sp::sim
