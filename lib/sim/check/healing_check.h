// HealingCheck: healing begins only for disks that are down, that are in one fault set, and whose
// data is on another disk that is up. It judges only a map that is exactly one command after the
// one that it saw last, because further commands may have changed all of this. Plain values.
#pragma once
#include <set>
#include <string>

#include "cluster/map/map.h"

namespace sp::sim {

class HealingCheck {
 public:
  // What is wrong, with the checker's name before it, or nothing. Null: no beacon runs.
  std::string look(const map::Map* map);

 private:
  map::Mark seen_;
  std::set<DiskId> healed_;  // in that map
};

}  // namespace sp::sim
