// Tasks, and what they wait for.
#include <doctest/doctest.h>

#include "platform/io/sim/world.h"
#include "platform/io/waits.h"

namespace sp::io {
namespace {

using namespace std::chrono_literals;

struct TaskBench {
  SimWorld world{1};
  Reactor& reactor = world.add_host("a", "10.0.0.1").host().reactor;
  std::string trace;
};

struct Parcel {
  std::string text;
  std::shared_ptr<int> counted;
};

Task<Result<std::string>> deliver_parcel(TaskBench& bench, Parcel parcel) {
  SP_AWAIT_DONE(delay(bench.reactor, 1s));
  if (parcel.text.empty()) co_return Error(Code::invalid, "empty");
  co_return parcel.text;
}

Task<Status> deliver_three(TaskBench& bench, std::shared_ptr<int> counted) {
  const AtExit end([&bench] { bench.trace += "."; });
  for (const char* text : {"a", "b", "", "c"}) {
    SP_AWAIT(const std::string delivered, deliver_parcel(bench, {text, counted}));
    bench.trace += delivered;
  }
  co_return {};
}

Task<int> one_at_once() { co_return 1; }

Task<int> sum_of_ones(int count) {
  int sum = 0;
  while (count-- > 0) {
    SP_AWAIT_VALUE(const int one, one_at_once());
    sum += one;
  }
  co_return sum;
}

Task<> hold_lock(TaskBench& bench, TaskLock& lock, char name) {
  SP_AWAIT_VALUE(const TaskLock::Guard guard, lock.acquire());
  bench.trace += name;
  SP_AWAIT_DONE(delay(bench.reactor, 1s));
  bench.trace += name;
}

Task<> await_foreign(TaskBench& bench, Task<>& foreign) {
  co_await foreign;
  bench.trace += "resumed";
}

template <class Operand>
constexpr bool can_be_awaited = requires(task_detail::Promise<int> promise) {
  promise.await_transform(std::declval<Operand>());
};
static_assert(can_be_awaited<Task<>&> && !can_be_awaited<Task<>>);
static_assert(task_detail::may_dangle<const std::string&> && !task_detail::may_dangle<Reactor&>);

TEST_CASE_FIXTURE(TaskBench, "a task ends at its first error, and destroys each temporary once") {
  const auto counted = std::make_shared<int>();
  auto task = deliver_three(*this, counted);
  world.run_for(10s);
  CHECK(task.value().error().code() == Code::invalid);
  CHECK(trace == "ab.");
  CHECK(counted.use_count() == 1);
}

TEST_CASE_FIXTURE(TaskBench, "a task can be cancelled at each wait") {
  const auto counted = std::make_shared<int>();
  for (int waits = 0; waits < 3; ++waits) {
    auto task = deliver_three(*this, counted);
    world.run_for(waits * 1s + 500ms);
    task.cancel();
    CHECK(counted.use_count() == 1);
    world.run_for(10s);
  }
  CHECK(trace == ".a.ab.");
}

TEST_CASE("tasks that never wait do not fill the stack") {
  CHECK(sum_of_ones(200'000).take() == 200'000);
}

TEST_CASE("only the first call of a resolver counts, and none after the task is gone") {
  Resolver<int> resolve;
  auto task = Task<int>::from_callback([&](Resolver<int> done) { resolve = done; });
  resolve(1);
  resolve(2);
  CHECK(task.value() == 1);
  task.cancel();
  resolve(3);
  CHECK(!task.is_done());
}

TEST_CASE_FIXTURE(TaskBench, "a task outlives a cancelled waiter, and a wait that timed out") {
  auto foreign = delay(reactor, 5s);
  auto impatient = wait_at_most(reactor, foreign, 1s);
  world.run_for(2s);
  CHECK(impatient.is_done());
  await_foreign(*this, foreign).cancel();
  world.run_for(10s);
  CHECK(foreign.is_done());
  CHECK(trace.empty());
}

TEST_CASE_FIXTURE(TaskBench, "a lock passes over cancelled holders and waiters, in order") {
  TaskLock lock(reactor);
  std::vector<Task<>> tasks;
  for (const char name : {'a', 'b', 'c', 'd'}) tasks.push_back(hold_lock(*this, lock, name));
  tasks[0].cancel();
  tasks[1].cancel();
  world.run_for(10s);
  CHECK(trace == "accdd");
  CHECK(lock.users() == 0);
}

TEST_CASE_FIXTURE(TaskBench, "a condition is met at a check, or times out") {
  Conditions conditions(reactor);
  int level = 0;
  auto low = conditions.until([&] { return level > 0; });
  auto high = conditions.until([&] { return level > 1; }, 1s);
  level = 1;
  conditions.check();
  CHECK(low.value());
  world.run_for(2s);
  CHECK(!high.value());
}

TEST_CASE_FIXTURE(TaskBench, "a signal before the wait ends one wait") {
  Wakeup wakeup(reactor);
  wakeup.signal();
  for (const bool ends : {true, false}) {
    auto wait = wakeup.wait();
    world.run_for(1s);
    CHECK(wait.is_done() == ends);
  }
}

TEST_CASE_FIXTURE(TaskBench, "the end of a task may destroy its group, which cancels the others") {
  auto group = std::make_unique<TaskGroup>();
  group->add(deliver_three(*this, nullptr), [this](const Status&) { trace += "late"; });
  group->add(delay(reactor, 1500ms), [&group](Nothing) { group.reset(); });
  world.run_for(10s);
  CHECK(trace == "a.");
}

}  // namespace
}  // namespace sp::io
