// SpinPolicy: decides until when a reactor with nothing to do polls instead of sleeping.
//
// Polling pays only while events follow each other closely. So the policy keeps a score of the
// waits that polling would have ended, and the reactor polls only at a high score. The few events
// of a heartbeat never reach it. Timers are no events: they neither start nor prolong polling.
// Pure; times are nanoseconds of one steady clock.
#pragma once
#include <algorithm>
#include <cstdint>

namespace sp::io {

class SpinPolicy {
 public:
  explicit SpinPolicy(int64_t spin_ns = 0) : spin_ns_(spin_ns) {}

  int64_t spin_ns() const { return spin_ns_; }
  // False: event() has nothing to do, and the caller need not read the clock for it.
  bool is_waiting() const { return waiting_; }

  // The reactor has nothing to do. It polls until the time returned, which may be past. Where an
  // answer is due that wakes nobody, it polls at any score.
  int64_t poll_until_ns(int64_t now_ns, bool answer_due) {
    if (!waiting_) waiting_since_ns_ = now_ns;
    waiting_ = true;
    return answer_due || score_ >= score_to_poll ? waiting_since_ns_ + spin_ns_ : 0;
  }

  // A socket, a disk or a Poller has something.
  void event(int64_t now_ns) {
    if (!waiting_) return;
    waiting_ = false;
    const int64_t waited_ns = now_ns - waiting_since_ns_;
    if (waited_ns <= spin_ns_ + wake_up_ns)
      score_ = std::min(score_ + 1, score_max);
    else
      score_ = waited_ns < spin_ns_ + rest_ns ? score_ / 2 : 0;
  }

 private:
  static constexpr int score_to_poll = 32;
  static constexpr int score_max = 256;           // survives three long waits in a row
  static constexpr int64_t wake_up_ns = 50'000;   // a sleeper sees an event so much later
  static constexpr int64_t rest_ns = 10'000'000;  // a wait that ends a busy time

  int64_t spin_ns_;
  int64_t waiting_since_ns_ = 0;
  bool waiting_ = false;
  int score_ = 0;
};

}  // namespace sp::io
