// KernelReactor: the event loop of a real host. UringReactor and EpollReactor supply its calls into
// the kernel, so sockets, disks, timers and watches are the same code on both.
//
// A turn submits what the last turn has started, and waits for the next event. It then dispatches
// completions, fires due timers, and runs posted work. No operation completes inside the call that
// starts it. For platform/io/linux only. Thread rule: the thread that created it.
#pragma once
#include <sys/socket.h>

#include <memory>
#include <span>
#include <vector>

#include "platform/base/log.h"
#include "platform/base/result.h"
#include "platform/io/linux/fd_watch.h"
#include "platform/io/linux/kernel_operation.h"
#include "platform/io/poller.h"
#include "platform/io/reactor.h"
#include "platform/io/spin_policy.h"
#include "platform/io/timer_queue.h"

namespace sp::io {

class Arena;

class KernelReactor : public Reactor, public FdWatcher, public PollingReactor {
 public:
  void post(Callback<void()> work) final;
  void post_last(Callback<void()> work) final;
  std::unique_ptr<FdWatch> watch_readable(int fd, Callback<void()> ready) final;
  std::unique_ptr<FdWatch> watch_writable(int fd, Callback<void()> ready) final;
  std::unique_ptr<FdWatch> watch_eventfd(int fd, Callback<void()> written) final;
  std::unique_ptr<Polling> poll(Poller& poller) final;
  Duration spin() const final { return spin_; }
  // How often it has begun to poll instead of sleeping.
  uint64_t spins() const { return spins_; }

  // One turn; waits for an event until `until_ns` of the monotonic clock at most, not at all when
  // work is at hand.
  void turn(int64_t until_ns);

  // Each of these starts an idle operation. The owner of the descriptor abandons the operation
  // before it closes the descriptor, even if the operation has completed.
  virtual void start_receive(KernelOperation& operation, int fd, MutableBytes into) = 0;
  virtual void start_send(KernelOperation& operation, int fd, msghdr& message) = 0;
  virtual void start_accept(KernelOperation& operation, int fd, sockaddr& peer,
                            socklen_t& size) = 0;
  virtual void start_connect(KernelOperation& operation, int fd, sockaddr& peer,
                             socklen_t size) = 0;
  // `events` are those of epoll. With EPOLLET the operation may complete many times.
  virtual void start_poll(KernelOperation& operation, int fd, uint32_t events) = 0;
  // The flags for socket(2) that accepting and connecting need.
  virtual int socket_flags() const = 0;

  // `fd` stays open while the queue lives.
  virtual Result<std::unique_ptr<DiskQueue>> make_disk_queue(int fd) = 0;
  // Disks will mostly use the memory of this arena. Both arguments outlive the reactor.
  virtual void use_arena(const Arena& /*arena*/, Log& /*log*/) {}

  // The operation that was just started will very likely complete while it is submitted. That
  // completion alone need not end the next wait. If it does not come, the next event is late.
  virtual void expect_at_once() {}
  virtual void expect_nothing_at_once() {}
  // Completes an idle operation without the kernel, after the callback that is running.
  void complete_later(KernelOperation& operation, int result);
  // None of these completes any more, and the kernel does not use their memory. May block while a
  // device holds on to its operations, but never for a peer. A socket may be shut down for that.
  void abandon(std::span<KernelOperation* const> operations);

  static int64_t clock_ns();
  static int64_t recent_clock_ns();  // see Clock::recent

 protected:
  explicit KernelReactor(Duration spin);

  static void mark_started(KernelOperation& operation) {
    SP_ASSERT_OP(operation.state, ==, KernelOperation::State::idle);
    operation.state = KernelOperation::State::in_kernel;
  }
  void mark_ready(KernelOperation& operation, int result, bool completes_again = false) {
    if (operation.state != KernelOperation::State::ready) ready_.push_back(&operation);
    operation.state = KernelOperation::State::ready;
    operation.result = result;
    operation.completes_again = completes_again;
  }
  bool has_ready() const { return !ready_.empty(); }
  // For the destructor of the subclass: work that never ran may own sockets and timers.
  void drop_pending_work();

 private:
  class PollerPlace;

  // Submits what was started, and marks what has completed as ready.
  virtual void collect() = 0;
  // The same, but sleeps until there is a completion, or until that time. It may return early.
  virtual void collect_or_wait(int64_t until_ns) = 0;
  // Whether another collect() is worth its system call before timers fire.
  virtual bool kernel_has_news() const = 0;
  // Afterwards none of them is in the kernel.
  virtual void cancel(std::span<KernelOperation* const> operations) = 0;

  uint64_t timer_start(Duration delay, Callback<void()> fire) final;
  void timer_cancel(uint64_t id) final;
  void dispatch_ready();
  void fire_timers();
  void run_posted();
  void enter(int64_t until_ns);
  void await_event(int64_t until_ns);
  bool spin_for_completion(int64_t now_ns, int64_t end_ns, int64_t yield_from_ns);
  bool any_poller(bool (Poller::*question)() const) const;
  void reap_pollers();
  void ring_pollers();

  static constexpr int64_t nap_ns_min = 50'000;
  static constexpr int64_t nap_ns_max = 1'000'000;

  const Duration spin_;
  SpinPolicy policy_;
  const bool has_own_cpu_;
  uint64_t spins_ = 0;
  std::vector<Poller*> pollers_;  // those that have ended are null
  int64_t nap_ns_ = nap_ns_min;   // the next sleep while polled commands are open
  TimerQueue timers_;
  std::vector<Callback<void()>> posted_;
  std::vector<Callback<void()>> last_;
  std::vector<Callback<void()>> running_;
  std::vector<KernelOperation*> ready_;  // abandoned ones are null
  std::vector<KernelOperation*> dispatching_;
};

}  // namespace sp::io
