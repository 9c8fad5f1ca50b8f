// What one leadership leaves to the next of the same process. A value.
#pragma once
#include <set>

#include "serve/operations.h"

namespace sp::serve {

struct SetMemory {
  Operations operations;
  std::set<VolumeId> fenced;  // lost by force while the set could not decide
  bool knows_fences = false;  // all of them since the set had last decided everything
};

}  // namespace sp::serve
