// What `sp-disk forget --accept-loss --dry-run` prints.
#pragma once
#include <string>

#include "tools/cli/remote.h"

namespace sp::cli {

// Lists the ranges that are lost with this disk, and warns of those that are lost with this disk
// and others that are down. Returns the exit code.
int preview_loss(Remote& remote, const std::string& disk);

}  // namespace sp::cli
