// What tasks (platform/base/task.h) wait for: time, conditions, a lock and each other.
// Each of these objects must outlive the tasks that wait for it. Thread rule: one reactor.
#pragma once
#include <deque>
#include <functional>
#include <list>

#include "platform/base/task.h"
#include "platform/io/reactor.h"

namespace sp::io {

using Timeout = std::optional<Duration>;  // nothing: no limit

Task<> delay(Reactor& reactor, Duration length);
Task<> next_turn(Reactor& reactor);
// Waits until one of the two is done. The other keeps running.
Task<> first_of(AnyTask& one, AnyTask& other);
// Waits until `task` is done, or the time is over. The task keeps running then.
Task<> wait_at_most(Reactor& reactor, AnyTask& task, Timeout timeout);
Task<> best_effort(AnyTask task);  // waits, and ignores the outcome
Task<Status> with_context(std::string context, Task<Status> task);  // as Error::with

// Pauses between attempts, which double up to a limit.
class Backoff {
 public:
  Backoff(Duration first, Duration longest) : first_(first), longest_(longest) {}
  Duration next();
  void reset() { last_ = {}; }

 private:
  Duration first_, longest_, last_{};
};

// Tasks that wait until something holds. The owner calls check() after each change.
class Conditions {
 public:
  explicit Conditions(Reactor& reactor) : reactor_(reactor) {}
  // Yields false after the timeout. It does not wait if the condition holds already.
  Task<bool> until(std::function<bool()> holds, Timeout timeout = {});
  void check();  // the tasks continue inside this call

 private:
  Reactor& reactor_;
  std::list<std::pair<const std::function<bool()>*, Resolver<>>> waiting_;
};

// Tells one task that there is work. A signal that comes before the wait is not lost.
class Wakeup {
 public:
  explicit Wakeup(Reactor& reactor) : reactor_(reactor) {}
  Task<> wait(Timeout timeout = {});  // always continues in a later turn
  void signal();

 private:
  Reactor& reactor_;
  bool is_signalled_ = false;
  Resolver<> waiter_;
};

// Lets tasks pass one at a time, in the order of their arrival.
class TaskLock {
  struct Release {
    void operator()(TaskLock* lock) const;
  };

 public:
  using Guard = std::unique_ptr<TaskLock, Release>;  // the next task continues in a later turn

  explicit TaskLock(Reactor& reactor) : reactor_(reactor) {}
  Task<Guard> acquire();
  size_t users() const { return waiting_.size() + (is_held_ ? 1 : 0); }

 private:
  void hand_over();
  Reactor& reactor_;
  bool is_held_ = false;
  std::deque<Resolver<Guard>> waiting_;
  Task<> handing_over_;
};

// Owns tasks that nobody awaits, until they are done. Declare it after what the tasks use.
class TaskGroup {
 public:
  TaskGroup() = default;
  TaskGroup(const TaskGroup&) = delete;
  ~TaskGroup() { cancel(); }

  void add(Task<> task) {
    add(std::move(task), [](Nothing) {});
  }
  // `done` gets the value, at once if the task is done already. It may destroy the group.
  template <class T, class Done>
  void add(Task<T> task, Done done) {
    auto both = std::make_shared<std::pair<Task<T>, Done>>(std::move(task), std::move(done));
    auto* const entry = both.get();
    const auto at = tasks_.insert(tasks_.end(), std::move(both));
    entry->first.when_done([this, at, entry] {
      const std::shared_ptr<void> kept = std::move(*at);
      tasks_.erase(at);
      entry->second(entry->first.take());
    });
  }
  void cancel();  // the oldest first
  size_t size() const { return tasks_.size(); }

 private:
  std::list<std::shared_ptr<void>> tasks_;
};

// Runs a function at the end of a scope, also if the task is cancelled.
class [[nodiscard]] AtExit {
 public:
  AtExit() = default;
  explicit AtExit(Callback<void()> work) : work_(std::move(work)) {}
  AtExit(AtExit&&) = default;
  AtExit& operator=(AtExit other) noexcept {
    std::swap(work_, other.work_);
    return *this;
  }
  ~AtExit() {
    if (work_) work_.call_once();
  }

 private:
  Callback<void()> work_;
};

}  // namespace sp::io
