// Caretakers: VolumeCare (backup/volumecare/run.h) on two nodes at once, for a machine and a volume
// of their own. Their clocks run fast, and perhaps apart; runs are killed at any request. No point
// may be born without all its snapshots or be taken twice, the last ones stay, and in the end a run
// finds nothing to do, with no more points left than the policy keeps. Then they delete what they
// made.
//
// Runs in the world, outside of any host. Thread rule: the world's.
#pragma once
#include <memory>
#include <string>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class Caretakers final : public Actor {
 public:
  Caretakers(Cluster& cluster, bool at_work);
  ~Caretakers() override;

  void start() override;
  std::string check() override;
  void clear() override;
  bool cleared() const override;
  std::string waits_for() const override;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sp::sim
