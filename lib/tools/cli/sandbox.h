// What the sandbox of a systemd unit keeps from a service, and the drop-in that gives it back. A
// service that meets it sees missing files and read-only folders, which tell nobody why.
#pragma once
#include <string>
#include <vector>

#include "platform/base/log.h"

namespace sp::cli {

// Logs each of the paths that `unit` hides or protects, with the lines to write. Does nothing for a
// process that systemd did not start.
void name_hidden_paths(Log& log, const std::string& unit, const std::vector<std::string>& paths);

}  // namespace sp::cli
