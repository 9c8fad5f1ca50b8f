// How many disk sets a new template gets. Pure.
#pragma once
#include <algorithm>
#include <cstdint>

#include "cluster/map/split_rules.h"

namespace sp::map {

// 32 sets per disk: shares come within 2 %, and a lost disk has many partners to be recovered from.
inline uint32_t first_set_count_for(size_t disks, uint32_t copies, uint32_t feature_level) {
  uint32_t count = 64;
  while (count < 4096 && count < 32 * disks) count *= 2;
  if (feature_level < level_of_splits) return count;
  return std::max(count, std::min(sets_for_disks(disks, copies), coded_sets_max));
}

}  // namespace sp::map
