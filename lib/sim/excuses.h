// Excuses: the reasons for which a run passes although one of its checks was not made in full. A
// batch counts them, and fails if too many runs need one. docs/testing.md has the reasons.
#pragma once
#include <array>
#include <cstdint>
#include <string_view>

namespace sp::sim {

enum class Excuse : uint8_t { bare_block, scrub_paused, room_made };

struct ExcuseRow {
  std::string_view what;
  uint64_t percent_max;  // of the runs of a batch

  // Two more are allowed, so that a small batch does not fail by chance.
  constexpr uint64_t runs_max(uint64_t runs) const { return 2 + runs * percent_max / 100; }
};
constexpr std::array<ExcuseRow, 3> excuse_rows{{
    {"ended early: a read failed while only an offline disk had the block", 1},
    {"came to rest only when scrubbing was paused", 2},
    {"healed only when volumes were emptied", 15},
}};

}  // namespace sp::sim
