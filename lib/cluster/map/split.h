// The commands that give an allocation group more disk sets, from feature level 9 on.
// platform/base/set_span.h has the arithmetic, and sp-splitting(7) the design.
#pragma once
#include <cstdint>

#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_splits = 9;

// Splits the next `count` sets of the group. Each gives half of its objects to a new set on the
// same disks. Stale unless the group has `set_count` sets. Transient while one of the sets takes
// no writes.
//
// The sets of a coded group have to be without stripes. So the first command only begins to bring
// them back to copies (Coding::thawing), and the command that follows the end of that splits them.
// A `count` of 0 gives that up.
struct SplitSets {
  GroupId group = 0;
  uint32_t set_count = 0;
  uint32_t count = 0;
};

// The group is to have this many sets, a power of two, or as many as its disks call for.
constexpr uint32_t sets_by_disks = UINT32_MAX;
struct WantSets {
  GroupId group = 0;
  uint32_t count = 0;
};

}  // namespace sp::map
