// Task<T>: an operation that has started and will yield a T. Control flows use tasks, so that they
// read from top to bottom. The data path keeps its callbacks, because a task allocates memory.
//
// A function that returns a Task either is a coroutine, or returns a value or another Task. It runs
// at once, up to its first wait. To run operations side by side, start all and then await each.
//
// A Task has one owner, and one waiter at a time. Destroying it cancels the operation at its
// present wait, and destroys its local variables. What it has sent or proposed may still take
// effect. A task must not be destroyed by code that it calls. Thread rule: one reactor.
#pragma once
#include <coroutine>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>

#include "platform/base/callback.h"
#include "platform/base/result.h"

namespace sp {

struct Nothing {};  // what a Task<> yields

namespace task_detail {

struct State {
  virtual ~State();
  void finish() noexcept;  // may destroy this State

  std::coroutine_handle<> frame;  // owned; null unless a coroutine is unfinished
  Callback<void()> on_done;
  bool is_done = false, is_running = false;
};

template <class T>
struct StateWith final : State {
  std::optional<T> value;
};

// What may become a T without a cast. A Result also takes whatever its value takes.
template <class From, class T>
constexpr bool yields = std::is_convertible_v<From, T>;
template <class From, class T>
constexpr bool yields<From, Result<T>> =
    std::is_convertible_v<From, Result<T>> || std::is_convertible_v<From, T>;

struct Awaiter;

}  // namespace task_detail

// A Task of any type, for owners that do not need its value.
class AnyTask {
 public:
  AnyTask() = default;
  AnyTask(AnyTask&& other) noexcept;
  AnyTask& operator=(AnyTask&& other) noexcept;
  ~AnyTask();

  bool is_done() const { return state_ != nullptr && state_->is_done; }
  bool is_pending() const { return state_ != nullptr && !state_->is_done; }
  void cancel();
  // For an owner that is no coroutine. `done` may destroy the Task. It runs at once if the task is
  // done already.
  void when_done(Callback<void()> done);

 protected:
  friend struct task_detail::Awaiter;
  explicit AnyTask(task_detail::State* state);
  std::shared_ptr<task_detail::State> state_;  // a Resolver has a weak pointer
};

// The callback that completes a task of Task::from_callback(). The waiting coroutine continues
// inside the call. Only the first call counts, and none after the task was cancelled.
template <class T = Nothing>
class Resolver {
 public:
  Resolver() = default;
  explicit Resolver(const std::shared_ptr<task_detail::State>& state) : state_(state) {}

  bool is_awaited() const { return !state_.expired() && !state_.lock()->is_done; }
  void operator()(T value = {}) const {
    if (!is_awaited()) return;
    auto* const state = static_cast<task_detail::StateWith<T>*>(state_.lock().get());
    state->value.emplace(std::move(value));
    state->finish();
  }

 private:
  std::weak_ptr<task_detail::State> state_;
};

template <class T = Nothing>
class [[nodiscard]] Task : public AnyTask {
  using State = task_detail::StateWith<T>;

 public:
  Task() = default;  // neither pending nor done
  explicit Task(State* state) : AnyTask(state) {}
  // A task that is done already.
  template <class From, class = std::enable_if_t<!std::is_base_of_v<AnyTask, std::decay_t<From>>>,
            class = std::enable_if_t<task_detail::yields<From, T>>>
  Task(From&& value) : AnyTask(new State) {  // NOLINT(google-explicit-constructor)
    static_cast<State&>(*state_).value.emplace(std::forward<From>(value));
    state_->is_done = true;
  }

  // Calls start(Resolver<T>) at once. Cancelling the task does not stop what `start` has begun, so
  // that operation must not refer to local variables of a coroutine unless one of them owns it.
  template <class Start>
  static Task from_callback(Start&& start) {
    Task task(new State);
    start(Resolver<T>(task.state_));
    return task;
  }

  T& value() {
    SP_ASSERT(is_done());
    return static_cast<State&>(*state_).value.value();
  }
  T take() { return std::move(value()); }
};

namespace task_detail {

struct Awaiter {
  Awaiter(State& waiting, const AnyTask& task);
  Awaiter(const Awaiter&) = delete;
  ~Awaiter();
  bool await_ready() const;
  void await_suspend(std::coroutine_handle<>);
  void await_resume() const {}

  State& waiter;
  std::weak_ptr<State> awaited;
};

struct PromiseBase {
  struct Finish : std::suspend_always {
    void await_suspend(std::coroutine_handle<>) const noexcept { state->finish(); }
    State* state;
  };
  std::suspend_never initial_suspend() const noexcept { return {}; }
  Finish final_suspend() const noexcept { return {{}, state}; }
  [[noreturn]] static void unhandled_exception();
  // Only a named task can be awaited: g++ 12 destroys temporaries of such an expression twice.
  // NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): it does not see that start() has run
  Awaiter await_transform(AnyTask& task) const { return {*state, task}; }

  template <class T, class Promise>
  Task<T> start(Promise& promise) {
    auto* const own = new StateWith<T>;
    own->frame = std::coroutine_handle<Promise>::from_promise(promise);
    own->is_running = true;
    state = own;
    return Task<T>(own);
  }

  State* state = nullptr;
};

template <class T>
struct Promise : PromiseBase {
  Promise() {}  // as an aggregate, it would be initialised from the coroutine's arguments
  Task<T> get_return_object() { return start<T>(*this); }
  template <class From = T, class = std::enable_if_t<yields<From, T>>>
  void return_value(From&& value) {
    static_cast<StateWith<T>*>(state)->value.emplace(std::forward<From>(value));
  }
};

template <>
struct Promise<Nothing> : PromiseBase {
  Promise() {}
  Task<> get_return_object() { return start<Nothing>(*this); }
  void return_void() { static_cast<StateWith<Nothing>*>(state)->value.emplace(); }
};

// Parameters that can refer to a temporary, which is gone after the first wait.
template <class T>
constexpr bool may_dangle = std::is_rvalue_reference_v<T> || std::is_same_v<T, std::string_view>;
template <class T>
constexpr bool may_dangle<const T&> = true;
template <class T>
constexpr bool may_dangle<std::span<const T>> = true;

}  // namespace task_detail
}  // namespace sp

template <class T, class... Parameters>
struct std::coroutine_traits<sp::Task<T>, Parameters...> {
  static_assert(!(sp::task_detail::may_dangle<Parameters> || ...),
                "a coroutine takes values, or non-const references to what outlives it; "
                "it is neither a lambda nor a const method");
  using promise_type = sp::task_detail::Promise<T>;
};

// SP_AWAIT(auto x, f()): waits. x takes f's value, or the coroutine returns f's error.
#define SP_AWAIT(declaration, ...) \
  SP_AWAIT_IMPL(SP_CONCAT(sp_task_, __LINE__), declaration, __VA_ARGS__)
#define SP_AWAIT_IMPL(task, declaration, ...)                        \
  auto task = (__VA_ARGS__);                                         \
  co_await task;                                                     \
  if (!task.value().ok()) co_return std::move(task.value()).error(); \
  declaration = std::move(task.value()).value()

// SP_AWAIT_CHECK(f()): waits. The coroutine returns f's error, if it has one.
#define SP_AWAIT_CHECK(...)                                                    \
  do {                                                                         \
    auto sp_task_ = (__VA_ARGS__);                                             \
    co_await sp_task_;                                                         \
    if (!sp_task_.value().ok()) co_return std::move(sp_task_.value()).error(); \
  } while (0)

// SP_AWAIT_VALUE(auto x, f()): waits. x takes whatever f yields, also a Result with an error.
#define SP_AWAIT_VALUE(declaration, ...)              \
  auto SP_CONCAT(sp_task_, __LINE__) = (__VA_ARGS__); \
  co_await SP_CONCAT(sp_task_, __LINE__);             \
  declaration = SP_CONCAT(sp_task_, __LINE__).take()

// SP_AWAIT_DONE(f()): waits for a Task<>.
#define SP_AWAIT_DONE(...)                 \
  do {                                     \
    ::sp::Task<> sp_task_ = (__VA_ARGS__); \
    co_await sp_task_;                     \
  } while (0)

// SP_AWAIT_RETURN(f()): waits, and returns whatever f yields.
#define SP_AWAIT_RETURN(...)               \
  do {                                     \
    auto sp_task_ = (__VA_ARGS__);         \
    co_await sp_task_;                     \
    co_return std::move(sp_task_.value()); \
  } while (0)

// SP_TRY and SP_CHECK, for use in a coroutine.
#define SP_CO_TRY(declaration, ...) \
  SP_CO_TRY_IMPL(SP_CONCAT(sp_try_, __LINE__), declaration, __VA_ARGS__)
#define SP_CO_TRY_IMPL(result, declaration, ...)         \
  auto result = (__VA_ARGS__);                           \
  if (!result.ok()) co_return std::move(result).error(); \
  declaration = std::move(result).value()
#define SP_CO_CHECK(...)                                         \
  do {                                                           \
    auto sp_check_ = (__VA_ARGS__);                              \
    if (!sp_check_.ok()) co_return std::move(sp_check_).error(); \
  } while (0)
