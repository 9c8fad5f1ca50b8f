// Pinning: keeps a thread on one CPU. Linux takes a page from the NUMA node of the CPU that first
// touches it, so a thread that is pinned before it allocates has local memory. A RealHost that is
// created on a pinned thread does not yield the CPU while it polls.
#pragma once
#include <cstdint>

#include "platform/base/result.h"

namespace sp::io {

// Pins the calling thread, in place of the affinity that it had. Code::invalid when the CPU does
// not exist, is offline, or lies outside the cpuset of the process.
Status pin_to_cpu(uint32_t cpu);
bool is_pinned();

// A thread inherits the one CPU of a pinned parent. This gives the calling thread the CPUs that
// were allowed before the latest pin_to_cpu(), so that it does not compete with a polling reactor.
void unpin();

}  // namespace sp::io
