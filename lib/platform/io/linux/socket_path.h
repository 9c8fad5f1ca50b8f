// Where a unix socket is to listen: the path is a name in a folder, and something may be there.
// For the real implementations only.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::io {

// Afterwards the path is free, or has a socket on which somebody listens. Removes only a socket on
// which nobody does, as a dead process leaves it. Code::exists names whatever else is there.
Status clear_socket_path(const std::string& path);

}  // namespace sp::io
