// What the eras of a state say about rebuilds of that state (sp-state(8)). Pure.
#pragma once
#include <algorithm>

#include "cluster/map/map.h"

namespace sp::map {

// A rebuild skips so many epochs and generations, so it can make up for fewer lost changes.
constexpr uint32_t changes_lost_max = 1024;

// The era that the rebuild after `incarnation` began, or the end of the eras.
inline auto era_after(const Map& map, uint32_t incarnation) {
  return std::ranges::find_if(
      map.eras, [incarnation](const auto& era) { return era.second.incarnation > incarnation; });
}

// Whether the rebuild that began this era lost the change at `index`, and can make up for it. The
// era begins at the index of the state that was found.
inline bool was_lost_lately(const Era& rebuilt, uint64_t index) {
  return index > rebuilt.index && index - rebuilt.index < changes_lost_max;
}

}  // namespace sp::map
