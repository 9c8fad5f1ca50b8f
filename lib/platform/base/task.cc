#include "platform/base/task.h"

#include <exception>

namespace sp {

AnyTask::AnyTask(task_detail::State* state) : state_(state) {}
AnyTask::AnyTask(AnyTask&& other) noexcept = default;
AnyTask& AnyTask::operator=(AnyTask&& other) noexcept = default;
AnyTask::~AnyTask() = default;

void AnyTask::cancel() { state_.reset(); }

void AnyTask::when_done(Callback<void()> done) {
  SP_ASSERT(state_ != nullptr);
  if (state_->is_done) return done();
  state_->on_done = std::move(done);
}

namespace task_detail {

State::~State() {
  SP_ASSERT(!is_running);  // destroyed by code that it has called
  if (frame) frame.destroy();
}

void State::finish() noexcept {
  if (frame) std::exchange(frame, nullptr).destroy();
  is_running = false;
  is_done = true;
  if (on_done) on_done.call_once();
}

Awaiter::Awaiter(State& waiting, const AnyTask& task) : waiter(waiting), awaited(task.state_) {
  SP_ASSERT(task.state_ != nullptr);
}

// The awaited task may belong to an object that outlives a cancelled waiter.
Awaiter::~Awaiter() {
  if (const auto state = awaited.lock()) state->on_done.reset();
}

bool Awaiter::await_ready() const { return awaited.lock()->is_done; }

void Awaiter::await_suspend(std::coroutine_handle<>) {
  waiter.is_running = false;
  awaited.lock()->on_done = [resumed = &waiter] {
    resumed->is_running = true;
    resumed->frame.resume();
  };
}

void PromiseBase::unhandled_exception() { std::terminate(); }

}  // namespace task_detail
}  // namespace sp
