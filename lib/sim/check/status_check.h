// The status of a cluster in which all has healed. It may only name what is truly left: how the run
// was set up, what fills the disks, and what the cluster remembers of the faults on purpose.
// Thread rule: the world's.
#pragma once
#include <string>

#include "api/value.h"

namespace sp::sim {

class Cluster;

// The first finding above a note in this answer to SpStatus that has no cause, or nothing.
std::string finding_without_cause(const Cluster& cluster, const api::Value& status,
                                  bool clocks_were_wrong);

}  // namespace sp::sim
