#include <doctest/doctest.h>

#include "platform/io/timer_queue.h"

namespace sp::io::test {

TEST_CASE("timers are cancelled however many there were before") {
  constexpr uint64_t wraps = uint64_t{1} << 40;
  for (const uint64_t before : {uint64_t{0}, wraps - 3, wraps - 1, 5 * wraps - 2, 7 * wraps + 12}) {
    CAPTURE(before);
    TimerQueue queue(before);
    int ran = 0;
    std::vector<uint64_t> ids;
    for (int64_t i = 0; i < 6; ++i) ids.push_back(queue.add(i / 2 * 10, {}, [&ran] { ++ran; }));
    for (size_t i = 0; i < ids.size(); i += 2) {
      CHECK(ids[i] != 0);
      CHECK(queue.cancel(ids[i]));
      CHECK_FALSE(queue.cancel(ids[i]));
    }
    CHECK_FALSE(queue.cancel(0));
    CHECK(queue.size() == 3);
    TimerQueue::Entry entry;
    while (queue.take(100, entry)) entry.work();
    CHECK(ran == 3);
    for (const uint64_t id : ids) CHECK_FALSE(queue.cancel(id));
  }
}

}  // namespace sp::io::test
