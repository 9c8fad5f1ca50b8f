// A restored volume gets the limits that its recovery point has recorded. The point may come from a
// site with a higher feature level, which has kinds of limits that this cluster refuses. The data
// matter more, so the volume is then restored without limits.
#pragma once
#include <fmt/format.h>

#include <string>

#include "backup/volumecare/point.h"

namespace sp::vcctl {

// `clone` makes a volume of the snapshot that it is given, and returns a Status or a Result.
template <class Clone>
auto clone_with_limits_if_possible(care::Row snapshot, Clone clone) {
  auto made = clone(snapshot);
  if (made.ok() || made.error().message().find("needs feature level") == std::string::npos ||
      snapshot.tags.erase(care::tag::limits) == 0)
    return made;
  fmt::print(stderr, "{} is restored without its limits: they need a higher feature level\n",
             snapshot.name);
  return clone(snapshot);
}

}  // namespace sp::vcctl
