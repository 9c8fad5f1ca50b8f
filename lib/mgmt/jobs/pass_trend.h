// PassTrend: whether the passes of a move get smaller, so that the move will end. Each pass copies
// what was written during the previous one. A plain value.
#pragma once
#include <cstdint>

namespace sp::replicate {

class PassTrend {
 public:
  void add_pass(uint64_t copied_bytes) {
    if (is_clearly_less(copied_bytes, least_bytes_)) {
      least_bytes_ = copied_bytes;
      passes_without_progress_ = 0;
    } else if (!is_clearly_less(copied_bytes, last_bytes_)) {  // else it recovers from a burst
      ++passes_without_progress_;
    }
    last_bytes_ = copied_bytes;
  }
  bool has_stalled() const { return passes_without_progress_ >= stalled_after_passes; }

 private:
  static constexpr uint32_t stalled_after_passes = 4;

  static bool is_clearly_less(uint64_t bytes, uint64_t other) { return bytes < other - other / 16; }

  uint64_t least_bytes_ = UINT64_MAX, last_bytes_ = UINT64_MAX;
  uint32_t passes_without_progress_ = 0;
};

}  // namespace sp::replicate
