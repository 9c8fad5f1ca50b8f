// CopiesAdmin: the administrator who changes the number of copies of templates while their volumes
// are in use. It checks that min_copies never rises before the added copies are complete.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <cstdint>
#include <map>
#include <string>

#include "platform/io/random.h"
#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class CopiesAdmin final : public Actor {
 public:
  // Without a pause it changes nothing. Lowering may delete the only intact copy of a damaged
  // block.
  CopiesAdmin(Cluster& cluster, io::Duration pause_mean, bool may_lower);

  void start() override;
  void clear() override { clearing_ = true; }
  std::string waits_for() const override;
  std::string check() override;

 private:
  void act_later();
  void act();

  Cluster& cluster_;
  io::Duration pause_mean_;
  bool may_lower_;
  io::SeededRandom random_;
  uint32_t open_ = 0;
  io::Instant unknown_until_;  // a request that nobody answered may take effect
  bool clearing_ = false;
  uint64_t seen_index_ = 0;
  std::map<GroupId, uint8_t> seen_min_copies_;
};

}  // namespace sp::sim
