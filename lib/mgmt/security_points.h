// The points of sp-security(8): what a cluster still leaves open, and the step that closes it.
// Pure.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"

namespace sp::api {

struct SecurityPoint {
  std::string name;
  std::string risk;  // empty: the point is closed
  std::string step;
};

// Always the same points, in the order in which to close them.
std::vector<SecurityPoint> security_points(const map::Map& map, int64_t now_ms);

}  // namespace sp::api
