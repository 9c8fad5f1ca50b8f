// HealingCheck: healing begins only for disks that are down, not in a mass outage, and not for
// data that no disk has that is up. It judges only a map that is exactly one command after the
// one that it saw last, because further commands may have changed all of this. Plain values.
#pragma once
#include <map>
#include <string>

#include "cluster/map/map.h"

namespace sp::sim {

class HealingCheck {
 public:
  // What is wrong, with the checker's name before it, or nothing. Null: no beacon runs.
  std::string look(const map::Map* map);

 private:
  map::Mark seen_;
  std::map<DiskId, map::DiskCare> healed_;                // in that map
  std::map<SetId, std::vector<DiskId>> targets_of_down_;  // sets without a copy that is up
};

}  // namespace sp::sim
