// UringReactor: the event loop of a real host over one io_uring. A turn enters the kernel to submit
// everything that the last turn prepared and to wait for the next event; then it dispatches what
// completed, and what has come meanwhile (up to a bound), fires due timers, and runs what was
// posted, also by that itself (up to a bound), and at last what was to come last. An operation
// record belongs to its Disk or Socket and stays where it is until the kernel has let go: abandon()
// cancels and waits for that, so destructors may free the memory that the operation named. For the
// uring_*.cc files and real_host.cc only.
#pragma once
#include <liburing.h>

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "platform/base/result.h"
#include "platform/io/linux/fd_watch.h"
#include "platform/io/poller.h"
#include "platform/io/reactor.h"
#include "platform/io/spin_policy.h"
#include "platform/io/timer_queue.h"

namespace sp::io {

struct UringOperation {
  enum class State : uint8_t { idle, in_kernel, ready };
  using Complete = void (*)(UringOperation&);

  explicit UringOperation(Complete function) : complete(function) {}
  UringOperation(const UringOperation&) = delete;
  UringOperation& operator=(const UringOperation&) = delete;

  // A multishot operation stays in the kernel after a completion.
  bool is_in_kernel() const {
    return state == State::in_kernel || (state == State::ready && (flags & IORING_CQE_F_MORE) != 0);
  }

  Complete complete;  // runs on the reactor; state is idle again by then, unless more will follow
  State state = State::idle;
  int result = 0;  // as a system call's, errors negative
  uint32_t flags = 0;
};

class UringReactor final : public Reactor, public FdWatcher, public PollingReactor {
 public:
  static Result<std::unique_ptr<UringReactor>> create(Duration spin);
  ~UringReactor() override;

  void post(Callback<void()> work) override;
  void post_last(Callback<void()> work) override;
  std::unique_ptr<FdWatch> watch_readable(int fd, Callback<void()> ready) override;
  std::unique_ptr<FdWatch> watch_writable(int fd, Callback<void()> ready) override;
  std::unique_ptr<FdWatch> watch_eventfd(int fd, Callback<void()> written) override;
  std::unique_ptr<Polling> poll(Poller& poller) override;
  Duration spin() const override { return Duration(spin_.spin_ns()); }
  // How often it has begun to poll instead of sleeping.
  uint64_t spins() const { return spins_; }

  // One turn; waits for an event until `until_ns` of the monotonic clock at most, not at all when
  // work is at hand.
  void turn(int64_t until_ns);

  // A submission entry for this idle operation: the caller fills it at once with an io_uring_prep_*
  // call, then calls started().
  io_uring_sqe* entry();
  void started(io_uring_sqe* sqe, UringOperation& operation);
  // The operation that was just started will very likely complete while it is submitted. That
  // completion alone need not end the next wait. If it does not come, the next event is late.
  void expect_at_once() { ++expected_at_once_; }
  void expect_nothing_at_once() { expected_at_once_ = 0; }
  // Completes without the kernel, after the callback that is running.
  void complete_later(UringOperation& operation, int result);
  // None of these completes any more, and the kernel does not use their memory. May block while a
  // device holds on to its operations.
  void abandon(std::span<UringOperation* const> operations);

  io_uring& ring() { return ring_; }  // to register things with it

  static int64_t clock_ns();

 private:
  class PollerPlace;
  UringReactor() = default;
  Status set_up(Duration spin);
  uint64_t timer_start(Duration delay, Callback<void()> fire) override;
  void timer_cancel(uint64_t id) override;
  void dispatch_ready();
  void fire_timers();
  void run_posted();
  void enter(int64_t until_ns);
  bool kernel_has_news() const;
  void reap();
  void await_event(int64_t until_ns);
  bool spin_for_completion(int64_t end_ns);
  bool any_poller(bool (Poller::*question)() const) const;
  void reap_pollers();
  void ring_pollers();
  void wait(int64_t until_ns);

  static constexpr unsigned submission_entries = 1024;
  static constexpr unsigned completion_entries = 8192;
  static constexpr int64_t nap_ns_min = 50'000;
  static constexpr int64_t nap_ns_max = 1'000'000;
  static constexpr int64_t late_ns_max = 8'000'000;  // of expect_at_once()
  static constexpr int64_t busy_wait_gap_ns = 1'000'000;

  io_uring ring_{};
  bool ring_made_ = false;
  SpinPolicy spin_;
  bool yields_ = true;  // while it polls: the CPU is not its own
  uint64_t spins_ = 0;
  std::vector<Poller*> pollers_;   // those that have ended are null
  int64_t nap_ns_ = nap_ns_min;    // the next sleep while polled commands are open
  unsigned expected_at_once_ = 0;  // of the entries that are not submitted yet
  int64_t last_wait_ns_ = 0;
  TimerQueue timers_;
  std::vector<Callback<void()>> posted_;
  std::vector<Callback<void()>> last_;
  std::vector<Callback<void()>> running_;
  std::vector<UringOperation*> ready_;  // abandoned ones are null
  std::vector<UringOperation*> dispatching_;
};

}  // namespace sp::io
