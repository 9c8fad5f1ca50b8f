// The verbs of sp-volume and sp-snap that say how much is held: their options, and what each does.
#pragma once
#include <string>

#include "tools/cli/remote.h"

namespace sp::cli {

struct SpaceValues {
  std::string name;  // of a volume
  bool total = false;
};

void add_volume_space(Options& options, Remote& remote, SpaceValues& values);
void add_snapshot_space(Options& options, Remote& remote, SpaceValues& values);

}  // namespace sp::cli
