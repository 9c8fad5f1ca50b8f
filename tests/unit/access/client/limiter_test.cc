#include "access/client/limiter.h"

#include <doctest/doctest.h>

using namespace sp;
using namespace sp::client;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

// As many as may begin within `time`, one asked for after the other.
uint64_t begun(Limiter& limiter, const map::Limits& limits, uint64_t bytes, io::Instant from,
               io::Duration time) {
  uint64_t count = 0;
  for (io::Instant now = from; now - from < time; ++count) {
    now = std::max(now, limiter.free_at(limits));
    if (now - from < time) limiter.begin(limits, bytes, now);
  }
  return count - 1;
}

}  // namespace

TEST_CASE("no more operations begin than the limit allows, from the first second on") {
  Limiter limiter;
  const map::Limits limits{1000, 0};
  for (int second = 0; second < 3; ++second) {
    const uint64_t count = begun(limiter, limits, 4096, {second * 1'000'000'000}, seconds(1));
    CHECK_GE(count, 990);
    CHECK_LE(count, 1011);
  }
}

TEST_CASE("bytes are limited beside operations, and the narrower limit counts") {
  Limiter limiter;
  CHECK_EQ(begun(limiter, {1000, 100 << 20}, 1 << 20, {0}, seconds(10)), 1001);
  limiter.changed({seconds(10).count()});
  CHECK_EQ(begun(limiter, {50, 100 << 20}, 1 << 20, {seconds(20).count()}, seconds(10)), 501);
}

TEST_CASE("idleness is not saved up") {
  Limiter limiter;
  const map::Limits limits{1000, 0};
  limiter.begin(limits, 4096, {0});
  const uint64_t count = begun(limiter, limits, 4096, {seconds(60).count()}, milliseconds(100));
  CHECK_LE(count, 111);
}

TEST_CASE("who waits gets what the limit allows, however late it is let go") {
  Limiter limiter;
  const map::Limits limits{1000, 0};
  limiter.begin(limits, 4096, {0});
  // Forty have waited since then while the process was not run for 30 ms.
  const io::Instant late = io::Instant{} + milliseconds(30);
  uint64_t count = 1;
  for (; limiter.free_at(limits) <= late; ++count) limiter.begin(limits, 4096, {0});
  CHECK_EQ(count, 41);
  // But they were not asked for before the limits were others.
  limiter.changed(late);
  for (count = 0; limiter.free_at(limits) <= late; ++count) limiter.begin(limits, 4096, {0});
  CHECK_EQ(count, 11);
}

TEST_CASE("one operation that is larger than a second's share is paid for afterwards") {
  Limiter limiter;
  const map::Limits limits{0, 1 << 20};
  CHECK_LE(limiter.free_at(limits), io::Instant{0});
  limiter.begin(limits, 4 << 20, {0});
  CHECK_EQ(limiter.free_at(limits), io::Instant{} + seconds(4) - Limiter::burst);
}
