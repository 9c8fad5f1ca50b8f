// A move must not copy from an outdated copy that was kept after a loss (map/loss.h): its own copy
// may have the newer content of the same blocks.
#pragma once
#include "cluster/map/loss_rules.h"
#include "platform/base/result.h"

namespace sp::replicate {

inline Status check_source_is_current(const map::Map& map, GroupId group, int64_t started_ms) {
  if (!map::serves_outdated_since(map, group, started_ms)) return {};
  const bool keeps_copy = map.cluster.feature_level >= map::level_of_systems;
  return Error(
      Code::damaged,
      std::string("the source serves an outdated copy, and the copy of the move may be newer: ") +
          (keeps_copy ? "cancel the move to get that copy as a snapshot"
                      : "raise the feature level to 9 before you cancel the move, or that copy is "
                        "deleted"));
}

}  // namespace sp::replicate
