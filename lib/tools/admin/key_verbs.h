// The verbs of sp-node about node keys: keys, roles, rotate-key, revoke, invite and join.
#pragma once
#include <chrono>
#include <string>
#include <vector>

#include "tools/cli/remote.h"

namespace sp::cli {

struct KeyValues {
  std::string node, file;
  std::vector<std::string> roles;
  std::chrono::milliseconds valid_for = std::chrono::hours(1);
  bool all = false, own = false, force = false;
  Confirmation confirmation;
};

// `remote` and `values` outlive the options.
void add_key_verbs(Options& options, Remote& remote, KeyValues& values);

}  // namespace sp::cli
