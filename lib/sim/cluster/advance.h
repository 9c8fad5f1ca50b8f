// Advance: how a scenario lets the simulated world run, with the checkers of the run at work.
#pragma once
#include <functional>

#include "platform/io/clock.h"

namespace sp::sim {

// Runs until the predicate holds, or for so long. False: a checker has failed on the way, or the
// predicate did not come to hold.
using Advance = std::function<bool(const std::function<bool()>& reached, io::Duration limit)>;

}  // namespace sp::sim
