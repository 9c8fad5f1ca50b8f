// SpinPolicy: decides until when a reactor with nothing to do polls instead of sleeping.
//
// Polling pays only while events follow each other closely. So the policy keeps a credit: each
// event adds to it, each wait takes its length, and a wait that polling would not have ended takes
// more. The reactor polls while the credit is high. That takes over 2000 events a second, two of
// three of them within `spin`, which heartbeats do not reach. Timers are no events: they neither
// start nor prolong polling.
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
  // answer is due that wakes nobody, it polls at any credit.
  int64_t poll_until_ns(int64_t now_ns, bool answer_due) {
    if (!waiting_) waiting_since_ns_ = now_ns;
    waiting_ = true;
    return answer_due || credit_ns_ >= credit_to_poll_ns ? waiting_since_ns_ + spin_ns_ : 0;
  }

  // A socket, a disk or a Poller has something.
  void event(int64_t now_ns) {
    if (!waiting_) return;
    waiting_ = false;
    const int64_t waited_ns = now_ns - waiting_since_ns_;
    const int64_t missed_ns = waited_ns > spin_ns_ + wake_up_ns ? 3 * event_ns : 0;
    credit_ns_ =
        std::clamp<int64_t>(credit_ns_ + event_ns - waited_ns - missed_ns, 0, credit_max_ns);
  }

 private:
  static constexpr int64_t event_ns = 500'000;
  static constexpr int64_t credit_to_poll_ns = 32 * event_ns;
  static constexpr int64_t credit_max_ns = 128 * event_ns;
  static constexpr int64_t wake_up_ns = 50'000;  // a sleeper sees an event so much later

  int64_t spin_ns_;
  int64_t waiting_since_ns_ = 0;
  bool waiting_ = false;
  int64_t credit_ns_ = 0;
};

}  // namespace sp::io
