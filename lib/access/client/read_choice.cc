#include "access/client/read_choice.h"

#include <algorithm>
#include <utility>

namespace sp::client {

namespace {

constexpr uint32_t window_reads_min = 8, window_reads_max = 128;
constexpr io::Duration window_time = std::chrono::milliseconds(250);
constexpr uint32_t windows_per_trial = 256;
constexpr io::Duration trial_pause_min = std::chrono::seconds(1);
constexpr uint32_t blocks_as_one_read = 16;
// No trial can win against a lower latency.
constexpr io::Duration quick_latency = std::chrono::microseconds(300);
// A disk that needs longer for each read, apart from its queue, has a trial at once.
constexpr io::Duration slow_service = std::chrono::milliseconds(1);

}  // namespace

io::Duration ReadChoice::patience() const { return std::max(patience_min, 4 * local_latency_); }

void ReadChoice::note_read(const Sample& sample, io::Instant now) {
  if (sample.was_local != is_local_) return;
  if (window_.reads++ == 0) window_.begun = sample.sent;
  window_.weight += 1 + sample.block_count / blocks_as_one_read;
  window_.depth += std::max(sample.depth, 1U);
  window_.latency += std::min(now - sample.sent, 2 * patience());  // one stall decides nothing
  if (window_.reads < (now - window_.begun < window_time ? window_reads_max : window_reads_min))
    return;
  windows_ = std::min(windows_ + 1, windows_per_trial);
  const Window ended = std::exchange(window_, {});
  is_local_ ? end_local(ended) : end_remote(ended, now);
  if (is_local_ != sample.was_local) windows_ = 0;
}

void ReadChoice::end_local(const Window& window) {
  local_cost_ = window.latency / window.weight;
  local_latency_ = window.latency / window.reads;
  if (local_cost_ < quick_latency) {
    remote_windows_ = 0;
    if (windows_ == windows_per_trial) excused_ = {};
    return;
  }
  const io::Duration service = local_cost_ * window.reads / window.depth;
  const bool is_due = windows_ == windows_per_trial;
  if (remote_windows_ == 0 && (!is_due || are_primaries_far_) &&
      service < std::max(slow_service, 4 * excused_)) {
    if (is_due) excused_ = std::min(excused_, service);
    return;
  }
  excused_ = service;
  is_local_ = false;
}

// The primaries must win clearly: their reads also cost the network and more CPU time.
void ReadChoice::end_remote(const Window& window, io::Instant now) {
  const bool has_won = 3 * (window.latency / window.weight) < 2 * local_cost_;
  if (windows_ == 1) {
    if (remote_windows_ == 0) slow_since_ = now;
    remote_windows_ = has_won ? std::clamp(4 * remote_windows_, 1U, windows_per_trial) : 0;
    trial_due_ = now + std::max(trial_pause_min, now - slow_since_);
  }
  if (has_won) local_latency_ = {};
  is_local_ = !has_won || windows_ >= remote_windows_ || now >= trial_due_;
}

}  // namespace sp::client
