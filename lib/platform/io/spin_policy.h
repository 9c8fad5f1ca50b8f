// SpinPolicy: decides until when a reactor with nothing to do polls instead of sleeping.
//
// Polling pays only while events follow each other closely. So the policy keeps a credit: each
// event adds to it, each wait takes its length, and a wait that polling would not have ended takes
// more. The reactor polls while the credit is high. That takes over 2000 events a second, two of
// three of them within `spin`, which heartbeats do not reach. Timers are no events: they neither
// start nor prolong polling.
//
// With `spin_automatic` the reactor also gives way. A sleeper gets a core as soon as its event
// comes, but a poller waits for its turn. So the policy keeps a balance: a poll that finds an event
// has saved a wake-up, and a poll that was kept from its core has lost that time. A negative
// balance pauses polling until time has paid it back. So on full cores, the tries cost a fixed
// small share of the time. Nor does it poll after long work. A wake-up is little beside that, and
// the scheduler moves no waiting thread to a core that polls.
// Pure; times are nanoseconds of one steady clock.
#pragma once
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "platform/io/reactor_kind.h"

namespace sp::io {

class SpinPolicy {
 public:
  explicit SpinPolicy(std::chrono::nanoseconds spin)
      : gives_way_(spin == spin_automatic),
        spin_ns_(gives_way_ ? automatic_spin_ns : spin.count()) {}

  // False: event() has nothing to do, and the caller need not read the clock for it.
  bool is_waiting() const { return waiting_; }

  // The reactor has nothing to do. It polls until the time returned, which may be past. Where an
  // answer is due that wakes nobody, it polls at any credit.
  int64_t poll_until_ns(int64_t now_ns, bool answer_due) {
    if (!waiting_) waiting_since_ns_ = now_ns;
    waiting_ = true;
    if (now_ns < paused_until_ns_) return 0;
    if (gives_way_ && !answer_due && waiting_since_ns_ - event_at_ns_ > long_work_ns) return 0;
    return answer_due || credit_ns_ >= credit_to_poll_ns ? waiting_since_ns_ + spin_ns_ : 0;
  }

  // A socket, a disk or a Poller has something.
  void event(int64_t now_ns) {
    if (!waiting_) return;
    waiting_ = false;
    event_at_ns_ = now_ns;
    const int64_t waited_ns = now_ns - waiting_since_ns_;
    const int64_t missed_ns = waited_ns > spin_ns_ + wake_up_ns ? 3 * event_ns : 0;
    credit_ns_ =
        std::clamp<int64_t>(credit_ns_ + event_ns - waited_ns - missed_ns, 0, credit_max_ns);
  }

  // A poll has ended. `away_ns` is the longest time for which it had offered its core to others.
  void polled(int64_t now_ns, bool found_event, int64_t away_ns) {
    if (!gives_way_) return;
    const int64_t passed_ns = now_ns - std::exchange(polled_ns_, now_ns);
    const int64_t gain_ns = away_ns > spin_ns_ ? spin_ns_ - away_ns
                            : found_event      ? std::min(saved_ns, passed_ns / time_per_gain)
                                               : -saved_ns;
    if (balance_ns_ < trial_ns)
      balance_ns_ = std::min(balance_ns_ + passed_ns / time_per_loss, trial_ns);
    balance_ns_ = std::clamp(balance_ns_ + gain_ns, -pause_max_ns / time_per_loss, balance_max_ns);
    if (balance_ns_ < 0) paused_until_ns_ = now_ns - balance_ns_ * time_per_loss;
  }

 private:
  static constexpr int64_t event_ns = 500'000;
  static constexpr int64_t credit_to_poll_ns = 32 * event_ns;
  static constexpr int64_t credit_max_ns = 128 * event_ns;
  static constexpr int64_t wake_up_ns = 50'000;  // a sleeper sees an event so much later

  static constexpr int64_t automatic_spin_ns = 100'000;
  static constexpr int64_t saved_ns = 20'000, long_work_ns = 8 * saved_ns;
  // Time alone earns less than a busy program's turn on a core. Only polls that pay earn more.
  static constexpr int64_t trial_ns = 2'000'000, balance_max_ns = 10'000'000;
  static constexpr int64_t time_per_loss = 400, pause_max_ns = 2'000'000'000;
  // Polling may pay beside a program that has a fifth of the core, but at the cost of that program.
  static constexpr int64_t time_per_gain = 8;

  bool gives_way_;
  int64_t spin_ns_;
  int64_t waiting_since_ns_ = 0, event_at_ns_ = 0;
  bool waiting_ = false;
  int64_t credit_ns_ = 0;
  int64_t balance_ns_ = trial_ns;
  int64_t polled_ns_ = 0, paused_until_ns_ = 0;
};

}  // namespace sp::io
