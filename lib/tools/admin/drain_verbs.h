// The verb of sp-disk that empties a disk while it serves.
#pragma once
#include <string>

#include "tools/cli/remote.h"

namespace sp::cli {

struct DrainValues {
  std::string disk;
  bool pause = false, cancel = false, force = false;
};

void add_drain_verb(Options& options, Remote& remote, DrainValues& values);

}  // namespace sp::cli
