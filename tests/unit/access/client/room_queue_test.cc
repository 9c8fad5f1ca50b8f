#include "access/client/room_queue.h"

#include <doctest/doctest.h>

namespace sp::client {
namespace {

using Ids = std::vector<uint64_t>;
constexpr io::Instant start{1'000'000'000'000};
constexpr io::Duration second = std::chrono::seconds(1);

TEST_CASE("writes without room are tried in turns, a few at a time") {
  RoomQueue queue(io::Duration::max());
  CHECK_EQ(queue.due(), io::Instant::never());
  for (uint64_t id = 1; id <= 5; ++id) queue.add(id, RoomQueue::try_bytes_max / 2, start, start);
  CHECK_EQ(queue.due(), start + RoomQueue::pause);
  CHECK_EQ(queue.take(start), Ids{});
  io::Instant now = start + RoomQueue::pause;
  CHECK_EQ(queue.take(now), Ids{1, 2});
  queue.add(1, RoomQueue::try_bytes_max / 2, start, now);
  CHECK_EQ(queue.take(now), Ids{});
  CHECK_EQ(queue.take(now = now + RoomQueue::pause), Ids{3, 4});
  CHECK_EQ(queue.take(now = now + RoomQueue::pause), Ids{5, 1});
  CHECK_EQ(queue.size(), 0);
}

TEST_CASE("when one has found room the next ones follow at once, until there is none again") {
  RoomQueue queue(io::Duration::max());
  for (uint64_t id = 1; id <= 4; ++id) queue.add(id, 2 * RoomQueue::try_bytes_max, start, start);
  io::Instant now = start + RoomQueue::pause;
  CHECK_EQ(queue.take(now), Ids{1});
  queue.hurry(now);
  queue.add(9, 1, now, now);  // a new one that is refused does not stop them
  CHECK_EQ(queue.due(), now);
  CHECK_EQ(queue.take(now), Ids{2});
  queue.add(2, 1, start, now);
  CHECK_EQ(queue.due(), now + RoomQueue::pause);
}

TEST_CASE("who has waited for as long as it may is tried a last time") {
  RoomQueue queue(10 * second);
  queue.add(1, 1, start, start);
  queue.add(2, 1, start + 4 * second, start + 4 * second);
  CHECK_EQ(queue.take(start + 5 * second), Ids{1, 2});
  queue.add(1, 1, start, start + 5 * second);
  queue.add(2, 1, start + 4 * second, start + 5 * second);
  queue.remove(2);
  CHECK_FALSE(queue.is_over(start, start + 9 * second));
  CHECK(queue.is_over(start, start + 10 * second));
  CHECK_EQ(queue.take(start + 10 * second), Ids{1});
  CHECK_EQ(queue.due(), io::Instant::never());
}

}  // namespace
}  // namespace sp::client
