// Creates the state_dir of a node, unless its file system is not mounted yet.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::cli {

// Files in the format of fstab(5).
struct MountTables {
  std::string planned = "/etc/fstab";
  std::string present = "/proc/self/mounts";
};

// Code::not_found if the directory is missing or empty, and lies on a planned file system that is
// not mounted. The beacon would take such a directory for an empty state.
Status create_state_dir(const std::string& state_dir, const MountTables& tables = {});

}  // namespace sp::cli
