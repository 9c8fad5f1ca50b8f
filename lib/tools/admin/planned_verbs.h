// The verbs of sp-node for planned work: may the node or room be stopped, and for how long it is
// away.
#pragma once
#include <chrono>
#include <string>

#include "tools/cli/remote.h"

namespace sp::cli {

struct PlannedValues {
  std::string node, room, description;
  std::chrono::milliseconds time{0};
  bool end = false, force = false;
};

void add_planned_verbs(Options& options, Remote& remote, PlannedValues& values);

}  // namespace sp::cli
