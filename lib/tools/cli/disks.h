// What commands do with several disks at once.
#pragma once
#include <string>
#include <vector>

#include "tools/cli/remote.h"

namespace sp::cli {

// Makes the call for each of these disks (none: for all that are up), and prints "disk N: `done`"
// for each. The first one that fails ends it.
int change_disks(Remote& remote, const std::string& call, const std::vector<std::string>& disks,
                 const std::string& done);

Status check_disk_numbers(const std::vector<std::string>& disks);

}  // namespace sp::cli
