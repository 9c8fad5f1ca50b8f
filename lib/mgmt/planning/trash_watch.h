// TrashWatch: which deleted volumes and snapshots a command takes with it. The state makes room in
// the trash by itself (state/apply_trash.cc), and whoever has asked for the command is told.
#pragma once
#include <string>
#include <utility>
#include <vector>

#include "cluster/map/command.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

class TrashWatch {
 public:
  // Before the command is proposed. Costs nothing for one that cannot empty the trash.
  TrashWatch(const map::Map& map, const map::Command& command);
  // After it is agreed: what has gone for good, in words; empty: nothing.
  std::string gone(const map::Map& map) const;

 private:
  std::vector<std::pair<VolumeId, std::string>> before_;
};

}  // namespace sp::mgmt
