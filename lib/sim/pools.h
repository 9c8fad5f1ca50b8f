// What the allocator of the programs that simulate (sim/pools_linux.cc) can tell about itself.
// Thread rule: only in a program with one thread.
#pragma once
#include <cstddef>

namespace sp::sim {

// The bytes that are allocated and not freed, with their rounding. It visits every free piece.
// 0 with sanitizers, which bring their own allocator.
size_t heap_bytes_in_use();

}  // namespace sp::sim
