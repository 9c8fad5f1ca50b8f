// Balancing: disk sets get other disks than placement has found, by a plan that knows what they
// hold (map/balance.h). Nothing is kept of the plan: the sets' targets are all of it. From feature
// level 8 on.
#pragma once
#include <cstdint>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_balance = 8;

struct SetTarget {
  SetId set;
  std::vector<DiskId> before, after;  // primary first
};

// Stale when one of them has another target than `before` by now; refused when the new one is not
// where its template's copies may be.
struct RetargetSets {
  std::vector<SetTarget> sets;
};

}  // namespace sp::map
