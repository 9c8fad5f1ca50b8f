#include "mgmt/moves/pass_policy.h"

#include <algorithm>

namespace sp::mgmt {

namespace {

using namespace std::chrono_literals;

// A hold may follow a pass that took half its time, or that copied no more than `bytes`. The bytes
// count for a move with I/O limits, which do not apply during the hold.
struct HoldLevel {
  std::chrono::milliseconds hold;
  uint64_t bytes;
};
constexpr HoldLevel hold_levels[] = {
    {600ms, 1U << 20}, {1200ms, 4U << 20}, {2400ms, 16U << 20}, {3000ms, 16U << 20}};
constexpr uint32_t top_level = std::size(hold_levels) - 1, passes_per_level = 5;
constexpr uint32_t halvings_max = 4, stalled_after_passes = 4, stalled_after_holds = 3;

bool is_clearly_less(uint64_t bytes, uint64_t other) { return bytes < other - other / 16; }

}  // namespace

void PassPolicy::add_pass(const Pass& pass) {
  last_ = pass;
  if (is_clearly_less(pass.bytes, trend_.least_bytes)) {
    trend_.least_bytes = pass.bytes;
    trend_.passes_without_gain = 0;
  } else if (!is_clearly_less(pass.bytes, trend_.last_bytes)) {  // else it recovers from a burst
    ++trend_.passes_without_gain;
  }
  trend_.last_bytes = pass.bytes;
  if (++trend_.passes % passes_per_level == 0 && !allows_hold(level_))
    level_ = std::min(level_ + 1, top_level);
  // A failure may have caused the expiry, and not the writes.
  if (is_outrun() && expired_holds_ > 0) --expired_holds_;
}

PassPolicy::Duration PassPolicy::add_expired_hold() {
  restart();
  if (can_limit_hold_ && level_ < top_level) {
    ++level_;
    return 100ms;
  }
  expired_holds_ = std::min(expired_holds_ + 1, halvings_max);
  return std::min<Duration>(1250ms * (1 << expired_holds_), 10s);
}

void PassPolicy::restart() {
  last_.reset();
  trend_ = {};
}

bool PassPolicy::allows_hold(uint32_t level) const {
  const HoldLevel &own = hold_levels[level], &top = hold_levels[top_level];
  return last_ && (last_->bytes <= std::min(own.bytes, top.bytes >> expired_holds_) ||
                   last_->time <= std::min(own.hold, top.hold / (1 << expired_holds_)) / 2);
}

uint32_t PassPolicy::hold_ms() const {
  return allows_hold(level_) ? static_cast<uint32_t>(hold_levels[level_].hold.count()) : 0;
}

bool PassPolicy::is_outrun() const {
  return last_ && trend_.passes >= passes_per_level && !allows_hold(top_level);
}

bool PassPolicy::has_stalled() const {
  return (is_outrun() && trend_.passes_without_gain >= stalled_after_passes) ||
         (trend_.passes == 0 && expired_holds_ >= stalled_after_holds);
}

}  // namespace sp::mgmt
