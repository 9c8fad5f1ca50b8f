#include "platform/io/linux/kernel_reactor.h"

#include <sched.h>
#include <sys/epoll.h>
#include <time.h>

#include <algorithm>

#include "platform/io/cpu_quota.h"
#include "platform/io/pinning.h"

namespace sp::io {

namespace {

// Posted work that posts more is let go on so often before the kernel is entered.
constexpr int posted_rounds_max = 8;
constexpr int arrived_rounds_max = 3;

// The newest reading of the clock in the turn that runs on this thread; 0: no turn runs.
thread_local int64_t turn_clock_ns = 0;

// One watch: poll, call back, and poll again if the poll has ended. With EPOLLET among the events,
// it seldom ends. The state outlives a watch that is destroyed inside its callback.
class KernelWatch final : public FdWatch {
 public:
  KernelWatch(KernelReactor& reactor, int fd, uint32_t events, Callback<void()> ready)
      : state_(std::make_shared<State>(reactor, fd, events, std::move(ready))) {
    state_->arm();
  }
  ~KernelWatch() override {
    state_->ended = true;
    KernelOperation* const operation[] = {state_.get()};
    state_->reactor.abandon(operation);
  }

 private:
  struct State : KernelOperation, std::enable_shared_from_this<State> {
    State(KernelReactor& the_reactor, int the_fd, uint32_t the_events, Callback<void()> callback)
        : KernelOperation(&completed),
          reactor(the_reactor),
          fd(the_fd),
          events(the_events),
          ready(std::move(callback)) {}
    void arm() { reactor.start_poll(*this, fd, events); }
    static void completed(KernelOperation& operation) {
      const auto self = static_cast<State&>(operation).shared_from_this();
      self->ready();
      if (!self->ended && self->state == KernelOperation::State::idle) self->arm();
    }
    KernelReactor& reactor;
    int fd;
    uint32_t events;
    bool ended = false;
    Callback<void()> ready;
  };
  std::shared_ptr<State> state_;
};

// Tells the processor that this is a loop that waits: it leaves more to the core's other thread.
void relax_processor() {
#if defined(__x86_64__)
  __builtin_ia32_pause();
#elif defined(__aarch64__)
  asm volatile("yield");
#endif
}

}  // namespace

class KernelReactor::PollerPlace final : public Polling {
 public:
  PollerPlace(KernelReactor& reactor, size_t index) : reactor_(reactor), index_(index) {}
  ~PollerPlace() override { reactor_.pollers_[index_] = nullptr; }

 private:
  KernelReactor& reactor_;
  size_t index_;
};

int64_t KernelReactor::clock_ns() {
  timespec time{};
  // It goes on while the host is suspended, as those do who gave us leases: CLOCK_MONOTONIC stands.
  clock_gettime(CLOCK_BOOTTIME, &time);
  const int64_t now_ns = int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
  if (turn_clock_ns != 0) turn_clock_ns = now_ns;
  return now_ns;
}

int64_t KernelReactor::recent_clock_ns() { return turn_clock_ns != 0 ? turn_clock_ns : clock_ns(); }

KernelReactor::KernelReactor(Duration spin)
    : spin_(spin == spin_automatic && has_cpu_quota() ? Duration(0) : spin),
      policy_(spin_),
      has_own_cpu_(is_pinned()) {
  timers_.advance(clock_ns());
}

void KernelReactor::drop_pending_work() {
  running_.clear();
  while (!posted_.empty() || !last_.empty()) {
    const auto dropped = std::exchange(posted_, {});
    const auto dropped_last = std::exchange(last_, {});
  }
  timers_.cancel_owner(0);
}

void KernelReactor::post(Callback<void()> work) { posted_.push_back(std::move(work)); }

void KernelReactor::post_last(Callback<void()> work) { last_.push_back(std::move(work)); }

std::unique_ptr<FdWatch> KernelReactor::watch_readable(int fd, Callback<void()> ready) {
  return std::make_unique<KernelWatch>(*this, fd, EPOLLIN, std::move(ready));
}

std::unique_ptr<FdWatch> KernelReactor::watch_writable(int fd, Callback<void()> ready) {
  return std::make_unique<KernelWatch>(*this, fd, EPOLLOUT, std::move(ready));
}

std::unique_ptr<FdWatch> KernelReactor::watch_eventfd(int fd, Callback<void()> written) {
  return std::make_unique<KernelWatch>(*this, fd, EPOLLIN | EPOLLET, std::move(written));
}

std::unique_ptr<Polling> KernelReactor::poll(Poller& poller) {
  auto place = std::find(pollers_.begin(), pollers_.end(), nullptr);
  if (place == pollers_.end()) place = pollers_.insert(place, nullptr);
  *place = &poller;
  return std::make_unique<PollerPlace>(*this, static_cast<size_t>(place - pollers_.begin()));
}

bool KernelReactor::any_poller(bool (Poller::*question)() const) const {
  return std::any_of(pollers_.begin(), pollers_.end(), [question](const Poller* poller) {
    return poller != nullptr && (poller->*question)();
  });
}

void KernelReactor::reap_pollers() {
  // NOLINTNEXTLINE(modernize-loop-convert): a callback may add a Poller
  for (size_t i = 0; i < pollers_.size(); ++i) {
    if (pollers_[i] == nullptr || !pollers_[i]->has_completions()) continue;
    nap_ns_ = nap_ns_min;
    if (policy_.is_waiting()) policy_.event(clock_ns());
    pollers_[i]->reap();
  }
}

void KernelReactor::ring_pollers() {
  for (Poller* poller : pollers_) {
    if (poller != nullptr) poller->ring();
  }
}

uint64_t KernelReactor::timer_start(Duration delay, Callback<void()> fire) {
  constexpr int64_t delay_max_ns = int64_t{1} << 61;
  const int64_t delay_ns = std::clamp<int64_t>(delay.count(), 0, delay_max_ns);
  // Never in the turn that is running.
  const int64_t time_ns = std::max(clock_ns() + delay_ns, timers_.now_ns() + 1);
  return timers_.add(time_ns, {}, std::move(fire));
}

void KernelReactor::timer_cancel(uint64_t id) { timers_.cancel(id); }

void KernelReactor::complete_later(KernelOperation& operation, int result) {
  SP_ASSERT_OP(operation.state, ==, KernelOperation::State::idle);
  mark_ready(operation, result);
}

void KernelReactor::abandon(std::span<KernelOperation* const> operations) {
  cancel(operations);
  for (KernelOperation* operation : operations) {
    if (operation->state != KernelOperation::State::ready) continue;
    std::replace(ready_.begin(), ready_.end(), operation, static_cast<KernelOperation*>(nullptr));
    std::replace(dispatching_.begin(), dispatching_.end(), operation,
                 static_cast<KernelOperation*>(nullptr));
    operation->state = KernelOperation::State::idle;
  }
}

void KernelReactor::dispatch_ready() {
  std::swap(dispatching_, ready_);
  for (size_t i = 0; i < dispatching_.size(); ++i) {
    KernelOperation* operation = std::exchange(dispatching_[i], nullptr);
    if (operation == nullptr) continue;
    operation->state = operation->is_in_kernel() ? KernelOperation::State::in_kernel
                                                 : KernelOperation::State::idle;
    operation->complete(*operation);
  }
  dispatching_.clear();
}

void KernelReactor::fire_timers() {
  if (timers_.size() == 0) return;
  const int64_t now_ns = recent_clock_ns();
  TimerQueue::Entry entry;
  while (timers_.take(now_ns, entry)) entry.work.call_once();
  timers_.advance(std::max(now_ns, timers_.now_ns()));
}

void KernelReactor::run_posted() {
  const auto run = [this](std::vector<Callback<void()>>& list) {
    std::swap(running_, list);
    for (auto& work : running_) work.call_once();
    running_.clear();
  };
  for (int round = 0; round < posted_rounds_max && !posted_.empty(); ++round) {
    run(posted_);
    dispatch_ready();
  }
  run(last_);
}

void KernelReactor::turn(int64_t until_ns) {
  enter(until_ns);
  turn_clock_ns = clock_ns();
  reap_pollers();
  dispatch_ready();
  // What has come meanwhile is answered with the same sends, and is in the same round of a store.
  for (int round = 0; round < arrived_rounds_max && kernel_has_news(); ++round) {
    ring_pollers();
    collect();
    reap_pollers();
    dispatch_ready();
  }
  // What has ended without the kernel is answered in this turn too, here and after posted work.
  dispatch_ready();
  fire_timers();
  run_posted();
  turn_clock_ns = 0;
}

void KernelReactor::enter(int64_t until_ns) {
  ring_pollers();
  if (!posted_.empty() || !last_.empty() || !ready_.empty()) until_ns = 0;
  if (timers_.size() > 0) until_ns = std::min(until_ns, timers_.next_time_ns());
  const size_t ready_before = ready_.size();
  if (until_ns > 0 && !any_poller(&Poller::has_completions))
    await_event(until_ns);
  else
    collect();
  if (policy_.is_waiting() && ready_.size() > ready_before) policy_.event(clock_ns());
}

void KernelReactor::await_event(int64_t until_ns) {
  const bool commands_open = any_poller(&Poller::has_open_commands);
  int64_t expected_ns = 0;
  for (Poller* poller : pollers_) {
    if (poller != nullptr) expected_ns = std::max(expected_ns, poller->expects_until_ns());
  }
  if (spin_ != Duration(0) || expected_ns > 0) {
    const int64_t now_ns = clock_ns();
    const int64_t end_ns =
        std::min(until_ns, std::max(expected_ns, policy_.poll_until_ns(now_ns, commands_open)));
    const int64_t yield_from_ns = has_own_cpu_ ? INT64_MAX : expected_ns;
    if (end_ns > now_ns &&
        (spin_for_completion(now_ns, end_ns, yield_from_ns) || end_ns == until_ns))
      return;
  }
  for (Poller* poller : pollers_) {
    if (poller != nullptr) poller->before_sleep();
  }
  if (!posted_.empty() || !last_.empty()) return;
  if (commands_open) {
    until_ns = std::min(until_ns, clock_ns() + nap_ns_);
    nap_ns_ = std::min(2 * nap_ns_, nap_ns_max);
  } else {
    nap_ns_ = nap_ns_min;
  }
  collect_or_wait(until_ns);
}

bool KernelReactor::spin_for_completion(int64_t now_ns, int64_t end_ns, int64_t yield_from_ns) {
  ++spins_;
  const auto look = [this] {
    collect();
    return has_ready() || any_poller(&Poller::has_completions);
  };
  if (look()) return true;
  bool found = false;
  int64_t away_ns = 0;
  for (now_ns = clock_ns(); !found && now_ns < end_ns; found = look()) {
    if (now_ns >= yield_from_ns)
      sched_yield();
    else
      relax_processor();
    const int64_t before_ns = std::exchange(now_ns, clock_ns());
    away_ns = std::max(away_ns, now_ns - before_ns);
  }
  policy_.polled(now_ns, found, away_ns);
  return found;
}

}  // namespace sp::io
