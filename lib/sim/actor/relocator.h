// Relocator: has the volumes that others work on moved to other disk sets, while things fail: away
// from everything they stand on, or down to one of their snapshots; lets some moves come to their
// end, and cancels others. What the volumes hold then is judged by who works on them.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <cstdint>
#include <memory>
#include <string>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class Relocator final : public Actor {
 public:
  // `count` moves at a time, `pause_mean` after the end of one.
  Relocator(Cluster& cluster, uint32_t count, io::Duration pause_mean);
  ~Relocator() override;

  void start() override;
  // What moves stays where it is then. `cleared` says when nothing moves any more.
  void clear() override;
  bool cleared() const override;
  std::string waits_for() const override;

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace sp::sim
