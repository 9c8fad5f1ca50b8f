// This module works on the parts of a server, and calls them by their own names.
#pragma once
#include "storage/serve/context.h"

namespace sp::upkeep {

using namespace serve;  // NOLINT(google-build-using-namespace)

}  // namespace sp::upkeep
