// The verbs of sp-volume and sp-snap about what was deleted and can be had back: their options, and
// what each does.
#pragma once
#include <string>
#include <vector>

#include "tools/cli/remote.h"

namespace sp::cli {

struct TrashValues {
  std::string name, name_new;
  std::vector<std::string> names;
  Confirmation confirmation;
  bool merge = false;
};

void add_volume_trash(Options& options, Remote& remote, TrashValues& values);
void add_snapshot_trash(Options& options, Remote& remote, TrashValues& values);

}  // namespace sp::cli
