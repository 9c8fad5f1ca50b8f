// PassTrend: whether the passes of a move get smaller, so that the move will end. Each pass copies
// what was written during the previous one. A plain value.
#pragma once
#include <cstdint>

namespace sp::replicate {

class PassTrend {
 public:
  void add_pass(uint64_t copied_bytes) {
    const bool is_progress = copied_bytes < least_bytes_ - least_bytes_ / progress_divisor;
    if (is_progress) least_bytes_ = copied_bytes;
    passes_without_progress_ = is_progress ? 0 : passes_without_progress_ + 1;
  }
  bool has_stalled() const { return passes_without_progress_ >= stalled_after_passes; }

 private:
  static constexpr uint64_t progress_divisor = 16;  // a smaller gain may be chance
  static constexpr uint32_t stalled_after_passes = 4;

  uint64_t least_bytes_ = UINT64_MAX;
  uint32_t passes_without_progress_ = 0;
};

}  // namespace sp::replicate
