// At rest, each disk set spans all the fault sets that it can. This is computed without the
// product's rules of placement. Pure.
#pragma once
#include <string>

#include "cluster/map/map.h"

namespace sp::sim {

// What is wrong, or nothing. It judges the templates that have one placement group and no coding.
std::string set_that_could_spread(const map::Map& map);

}  // namespace sp::sim
