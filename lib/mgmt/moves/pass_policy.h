// PassPolicy: decides from the passes of a move when to hold the writes for a last one, and whether
// the move will ever end. Each pass copies what was written during the previous one.
//
// It aims at a short hold first, and accepts longer ones while the passes stay too long for that.
// After a hold of the longest kind has expired, it demands a shorter pass. A plain value.
#pragma once
#include <chrono>
#include <cstdint>
#include <optional>

namespace sp::mgmt {

class PassPolicy {
 public:
  using Duration = std::chrono::nanoseconds;
  struct Pass {
    uint64_t bytes = 0;
    Duration time{};
  };

  // `can_limit_hold`: the beacons end a hold after hold_ms(). Otherwise each is of the longest
  // kind.
  explicit PassPolicy(bool can_limit_hold) : can_limit_hold_(can_limit_hold) {}

  void add_pass(const Pass& pass);  // that held no writes
  Duration add_expired_hold();      // returns the pause before the next pass
  void forget_last_pass() { last_.reset(); }
  void restart();  // after a wait, in which the writes have undone what the passes had gained

  uint32_t hold_ms() const;  // for the next pass; 0: writes go on
  bool is_outrun() const;    // after several passes, the last one was too long for any hold
  bool has_stalled() const;  // the passes get no smaller, or the holds keep expiring

 private:
  bool allows_hold(uint32_t level) const;

  bool can_limit_hold_;
  std::optional<Pass> last_;
  uint32_t level_ = 0;          // the higher, the longer the hold
  uint32_t expired_holds_ = 0;  // of the longest kind
  struct Trend {
    uint32_t passes = 0, passes_without_gain = 0;
    uint64_t least_bytes = UINT64_MAX, last_bytes = UINT64_MAX;
  };
  Trend trend_;  // since the last hold or restart
};

}  // namespace sp::mgmt
