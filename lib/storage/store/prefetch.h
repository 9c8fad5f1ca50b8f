// Asks the processor to load a cache line that will be changed soon.
#pragma once

namespace sp::store {

inline void prefetch_line(const void* address) {
  __builtin_prefetch(address, 1);
  // Without this, g++ 12 takes a function that only prefetches for useless, and drops its calls.
  asm volatile("");
}

}  // namespace sp::store
