// Whether a service may create its folders in the state_dir of its node.
#pragma once
#include <cstdlib>
#include <filesystem>

#include "tools/cli/config.h"

namespace sp::cli {

// At boot, any but the usual one may be on a file system that is not mounted yet. If a service made
// it, the beacon would take it for an empty state.
inline Status check_state_dir(const NodeConfig& node) {
  std::error_code ignored;
  const bool is_unit = std::getenv("NOTIFY_SOCKET") != nullptr;
  if (!is_unit || node.state_dir == NodeConfig().state_dir ||
      std::filesystem::is_directory(node.state_dir, ignored))
    return {};
  return Error(Code::not_found,
               "state_dir " + node.state_dir + " does not exist: create or mount the directory");
}

}  // namespace sp::cli
