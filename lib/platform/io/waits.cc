#include "platform/io/waits.h"

#include <algorithm>
#include <vector>

namespace sp::io {

Task<> delay(Reactor& reactor, Duration length) {
  Timer timer(reactor);
  SP_AWAIT_DONE(Task<>::from_callback([&](Resolver<> done) { timer.arm(length, done); }));
}

Task<> next_turn(Reactor& reactor) {
  return Task<>::from_callback([&](Resolver<> done) { reactor.post(done); });
}

Task<> first_of(AnyTask& one, AnyTask& other) {
  return Task<>::from_callback([&](Resolver<> done) {
    one.when_done(done);
    other.when_done(done);
  });
}

Task<> wait_at_most(Reactor& reactor, AnyTask& task, Timeout timeout) {
  Timer timer(reactor);
  SP_AWAIT_DONE(Task<>::from_callback([&](Resolver<> done) {
    if (timeout) timer.arm(*timeout, done);
    task.when_done(done);
  }));
}

Task<> best_effort(AnyTask task) { co_await task; }

Task<Status> with_context(std::string context, Task<Status> task) {
  co_await task;
  if (task.value().ok()) co_return {};
  co_return task.take().error().with(context);
}

Duration Backoff::next() { return last_ = std::min(std::max(last_ * 2, first_), longest_); }

Task<bool> Conditions::until(std::function<bool()> holds, Timeout timeout) {
  if (holds()) co_return true;
  auto met = Task<>::from_callback([&](Resolver<> done) { waiting_.emplace_back(&holds, done); });
  const AtExit leave([this, at = std::prev(waiting_.end())] { waiting_.erase(at); });
  SP_AWAIT_DONE(wait_at_most(reactor_, met, timeout));
  co_return met.is_done();
}

void Conditions::check() {
  std::vector<Resolver<>> met;
  for (const auto& [holds, resolve] : waiting_)
    if ((*holds)()) met.push_back(resolve);
  for (const Resolver<>& resolve : met) resolve();
}

Task<> Wakeup::wait(Timeout timeout) {
  SP_ASSERT(!waiter_.is_awaited());
  auto woken = Task<>::from_callback([this](Resolver<> done) { waiter_ = done; });
  if (is_signalled_) reactor_.post(waiter_);
  SP_AWAIT_DONE(wait_at_most(reactor_, woken, timeout));
  is_signalled_ = false;
}

void Wakeup::signal() {
  if (!std::exchange(is_signalled_, true) && waiter_.is_awaited()) reactor_.post(waiter_);
}

Task<TaskLock::Guard> TaskLock::acquire() {
  if (!std::exchange(is_held_, true)) return Guard(this);
  return Task<Guard>::from_callback([this](Resolver<Guard> done) { waiting_.push_back(done); });
}

// In a later turn, so that a long queue does not become a deep stack.
void TaskLock::Release::operator()(TaskLock* lock) const {
  lock->handing_over_ = next_turn(lock->reactor_);
  lock->handing_over_.when_done([lock] { lock->hand_over(); });
}

void TaskLock::hand_over() {
  while (!waiting_.empty()) {
    const Resolver<Guard> next = std::move(waiting_.front());
    waiting_.pop_front();
    if (next.is_awaited()) return next(Guard(this));
  }
  is_held_ = false;
}

void TaskGroup::cancel() {
  while (!tasks_.empty()) {
    const std::shared_ptr<void> oldest = std::move(tasks_.front());
    tasks_.pop_front();
  }
}

}  // namespace sp::io
