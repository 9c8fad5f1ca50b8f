// Zeros: finds the runs of blocks that hold nothing else, so that they need no place and no
// transport. Pure.
#pragma once
#include <cstring>

#include "platform/base/bytes.h"
#include "platform/base/limits.h"

namespace sp::replicate {

struct Run {
  size_t size = 0;
  bool is_zero = false;
};

inline bool is_zero(Bytes bytes) {
  // Each byte is as the one before it, and the first one is 0.
  return bytes.front() == std::byte{0} &&
         std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0;
}

// From here on, as many whole blocks as are alike. `bytes` are whole blocks, `at` is within.
inline Run run_at(Bytes bytes, size_t at) {
  constexpr size_t block = limits::block_bytes;
  Run run{block, is_zero(bytes.subspan(at, block))};
  while (at + run.size < bytes.size() &&
         is_zero(bytes.subspan(at + run.size, block)) == run.is_zero)
    run.size += block;
  return run;
}

}  // namespace sp::replicate
