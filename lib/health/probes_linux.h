// The real probes. A drive may keep a question for minutes, so none is asked on the caller's
// thread. Both need root. Destroying a probe abandons it, and never waits.
#pragma once
#include <memory>
#include <string>

#include "health/watch.h"

namespace sp::health {

// By libnvme, on a thread of its own. `device`: a controller, "/dev/nvme0".
std::unique_ptr<Probe> ask_by_libnvme(const std::string& device);

// By a child, which is killed when it is abandoned. `program`: a path, or a name in $PATH.
std::unique_ptr<Probe> ask_by_smartctl(const std::string& program, const std::string& device);

}  // namespace sp::health
