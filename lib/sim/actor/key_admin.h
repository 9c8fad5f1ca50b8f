// KeyAdmin: the administrator who rotates node keys, turns the encryption of data on and off, and
// requires node keys, all during the faults. Nothing of this may harm the work.
//
// Runs in the world, outside of any host. Thread rule: the world's.
#pragma once
#include <map>
#include <string>

#include "platform/io/random.h"
#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class KeyAdmin final : public Actor {
 public:
  KeyAdmin(Cluster& cluster, bool requires_keys);

  void start() override;  // does nothing unless the nodes have keys
  void clear() override { clearing_ = true; }
  // What has to be over before the cluster is at rest; empty: nothing.
  std::string waits_for() const override;

 private:
  void act_later();
  Management::Call next_call(const map::Map& map);

  Cluster& cluster_;
  const bool requires_keys_;
  io::SeededRandom random_;
  std::map<NodeId, size_t> rotations_;
  bool clearing_ = false;
};

}  // namespace sp::sim
