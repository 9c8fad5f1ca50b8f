// The verb of sp-disk that shows and changes the settings of self-healing.
#pragma once
#include <optional>
#include <string>

#include "tools/cli/remote.h"

namespace sp::cli {

struct HealingValues {
  std::string heal, split;  // "on", "off", or empty: not given
  std::chrono::milliseconds after{-1};
  std::optional<uint64_t> move_rate;
};

void add_healing_verb(Options& options, Remote& remote, HealingValues& values);

}  // namespace sp::cli
