// What several hosts do to one exported volume at the same time. A command that a host repeats may
// have taken effect before, so both loads are made of commands that do no harm twice. After stop()
// each host looks once more. The hosts outlive the load, and never end. Thread rule: the world's.
#pragma once
#include <memory>
#include <vector>

#include "platform/io/sim/world.h"
#include "sim/workload/target_host.h"
#include "sim/workload/work.h"

namespace sp::sim {

// The first sector holds a counter. On each beat all hosts try to raise it by compare-and-write:
// one alone may succeed, and none may read a lower count than anybody has seen.
std::unique_ptr<Work> make_counter_load(io::SimWorld& world, const std::vector<TargetHost*>& hosts,
                                        io::Duration beat);

// Hosts register, reserve, release and preempt, one command at a time, and meanwhile write, read
// and ask for reports. Each answer has to fit a table of reservations that held while its command
// was open, by rules of its own; and the sector of a host that has lost the volume stays as it is.
class FencingLoad : public Work {
 public:
  virtual void keep_reservations(bool keep) = 0;  // no further command changes them
  virtual bool is_reserving() const = 0;
};
std::unique_ptr<FencingLoad> make_fencing_load(io::SimWorld& world,
                                               const std::vector<TargetHost*>& hosts,
                                               io::Duration beat);

}  // namespace sp::sim
