// Process: the clocks, the pauses and the name of the process that runs VolumeCare. A command has
// the real ones, and the simulator has its own. Thread rule: one thread.
#pragma once
#include <string>

#include "platform/base/task.h"
#include "platform/io/clock.h"

namespace sp::keeper {

class Process : public io::Clock {
 public:
  virtual Task<> pause(io::Duration length) = 0;
  // What tells this process from all others, and whether the one of such a name has ended for sure.
  virtual std::string self() const = 0;
  virtual bool has_ended(const std::string& process) const = 0;
};

}  // namespace sp::keeper
