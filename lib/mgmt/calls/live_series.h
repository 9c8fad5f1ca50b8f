// LiveSeries: where SpSeries gets the last minutes of a curve if no database answers. The Core
// shares it, and the program fills it in. Thread rule: the Core's reactor.
#pragma once
#include <functional>

#include "cluster/meter/live_curve.h"

namespace sp::mgmt {

struct LiveSeries {
  // It must not block. Null: there are none.
  std::function<meter::LiveCurve(const std::string& what, const std::string& subject)> curve;
};

}  // namespace sp::mgmt
