// How many disk sets a new template gets, and whether they can be placed. Pure.
#pragma once
#include <algorithm>
#include <cstdint>

#include "cluster/map/split_rules.h"
#include "platform/base/result.h"

namespace sp::map {

// 32 sets per disk: shares come within 2 %, and a lost disk has many partners to be recovered from.
inline uint32_t first_set_count_for(size_t disks, uint32_t copies, uint32_t feature_level) {
  uint32_t count = 64;
  while (count < 4096 && count < 32 * disks) count *= 2;
  if (feature_level < level_of_splits) return count;
  return std::max(count, std::min(sets_for_disks(disks, copies), coded_sets_max));
}

// Code::refused if all disks of a placement group that a copy needs are drained. The template would
// then get no disk sets.
Status check_first_placement(const Map& map, const Template& row);

}  // namespace sp::map
