// Liveness: whatever need not wait must not. For each volume: whenever recoverable() has said
// without interruption, on the same grounds, for Wait::standstill_max that it must make progress,
// its oldest open request must not have been the oldest for as long, nor be open for Wait::age_max.
// Otherwise the request says what it waits for. Thread rule: the world's.
#pragma once
#include <map>
#include <string>

#include "sim/cluster/cluster.h"
#include "sim/fault/atlas.h"

namespace sp::sim {

class Liveness {
 public:
  explicit Liveness(Cluster& cluster) : cluster_(cluster) {}
  // To be asked every now and then, with the blocks that are spoiled. What is stuck, or nothing.
  std::string look(const std::map<DiskId, std::set<Atlas::Mark>>& spoiled);
  // Every volume makes progress, and has had time to show it.
  bool at_ease() const;

 private:
  struct Volume {
    std::string grounds;
    io::Instant since;  // must make progress on these grounds
    bool must = false, flows = false;
  };
  Cluster& cluster_;
  std::map<VolumeId, Volume> volumes_;
  Situation judged_;  // what the verdicts are of: it seldom changes. Its map may be gone
  std::vector<Verdict> verdicts_;
};

}  // namespace sp::sim
