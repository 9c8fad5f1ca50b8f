#include "cluster/wire/path_rules.h"

#include <algorithm>

#include "platform/base/planted.h"

namespace sp::wire {

namespace {

// A network is lossy from about 0.3 % on. Below that, loss is how TCP finds its speed.
constexpr uint64_t segments_per_loss_max = 333;
constexpr uint64_t losses_of_verdict = 4;
constexpr uint64_t segments_per_burst = 100;
constexpr auto trouble_remembered_for = std::chrono::seconds(60);
constexpr auto own_queue_max = std::chrono::milliseconds(100);

template <class T, size_t count>
void push_newest(std::array<T, count>& values, T value) {
  std::copy_backward(values.begin(), values.end() - 1, values.end());
  values.front() = value;
}

bool hangs(const StallJudge::Direction& first, const StallJudge::Direction& second) {
  return first.is_behind && second.is_behind &&
         (first.bytes == second.bytes || SP_PLANTED_BUG(busy_peer_causes_move));
}

}  // namespace

std::string_view name_of(WayState state) {
  switch (state) {
    case WayState::unknown: return "unknown";
    case WayState::good: return "good";
    case WayState::down: return "down";
    case WayState::mtu: return "mtu";
    case WayState::loss: return "loss";
    case WayState::slow: return "slow";
    case WayState::flaps: return "flaps";
    case WayState::damage: return "damage";
    case WayState::twice: return "twice";
  }
  return "unknown";
}

bool StallJudge::has_stalled(const Sighting& sighting, std::optional<io::Instant> asked,
                             io::Instant now) {
  if (confirm_at_) {
    if (!asked || *asked < *confirm_at_) return false;
    if (hangs(first_.out, sighting.out) || hangs(first_.in, sighting.in)) return true;
  }
  acquit();
  if (!sighting.out.is_behind && !sighting.in.is_behind) return false;
  first_ = sighting;
  confirm_at_ = now + std::clamp(2 * (now - asked.value_or(now)), patience_min, patience_max);
  return false;
}

void WayHealth::blame(io::Instant now) {
  if (now - blamed_ > forgiven_after) pause_ = {};
  // One fault may hit both paths of a network.
  if (now >= avoided_until_) pause_ = std::clamp(2 * pause_, pause_min, pause_max);
  blamed_ = now;
  avoided_until_ = now + pause_;
}

void WayHealth::note_return(io::Instant now) { avoided_until_ = now + pause_; }

void WayHealth::note_outage(io::Instant since, io::Instant now) {
  if (since > outages_.front()) push_newest(outages_, now);
  run_losses_ = run_segments_ = 0;  // the outage explains them
}

void WayHealth::note_damage(io::Instant now) {
  damaged_ = now;
  blame(now);
}

void WayHealth::note_segments(io::SegmentCounts more, io::Instant now, io::Duration hold) {
  resent_ += more.resent;
  // Segments that were lost together are one loss.
  run_losses_ += std::min<uint64_t>(more.resent, 1 + more.sent / segments_per_burst);
  if (run_losses_ == 0) return;
  run_segments_ += more.sent;
  const bool is_rare =
      run_segments_ > std::max(run_losses_, losses_of_verdict) * segments_per_loss_max;
  if (!is_rare && run_losses_ < losses_of_verdict) return;
  run_losses_ = run_segments_ = 0;
  if (is_rare) return;
  lossy_until_ = now + hold;
  blame(now);
}

void WayHealth::note_round_trip(io::Duration time, bool is_loaded) {
  push_newest(round_trips_, time);
  push_newest(unloaded_round_trips_, is_loaded ? time - own_queue_max : time);
}

io::Duration WayHealth::round_trip() const { return std::ranges::min(round_trips_); }

bool WayHealth::is_slow_beside(const WayHealth& other) const {
  return other.round_trip() > io::Duration::zero() &&
         std::ranges::min(unloaded_round_trips_) >=
             std::max(slow_from, slow_factor * other.round_trip());
}

bool WayHealth::is_avoided(io::Instant now) const {
  return now < avoided_until_ || state(now) != WayState::good;
}

WayState WayHealth::state(io::Instant now) const {
  if (now - damaged_ < trouble_remembered_for) return WayState::damage;
  if (now - outages_.back() < trouble_remembered_for) return WayState::flaps;
  return now < lossy_until_ ? WayState::loss : WayState::good;
}

}  // namespace sp::wire
