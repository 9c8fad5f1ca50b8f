#include "cluster/meter/limiter.h"

#include <doctest/doctest.h>

using namespace sp;
using meter::Limiter;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

struct TriedLimiter {
  explicit TriedLimiter(const map::Rates& rates) { limiter.set(rates, now); }
  io::Instant free_at() const {
    return std::max(limiter.free_at(map::limit::iops), limiter.free_at(map::limit::bytes));
  }
  // As many as may begin within `time`, one asked for after the other.
  uint64_t begun(io::Duration time, uint64_t bytes = 4096) {
    const io::Instant end = now + time;
    uint64_t count = 0;
    for (; (now = std::max(now, free_at())) < end; ++count)
      limiter.pay(meter::amounts_of(true, bytes), now);
    now = end;
    return count;
  }
  io::Instant now;
  Limiter limiter;
};

map::Rates bursting(uint64_t iops, uint64_t burst_iops, uint64_t burst_s) {
  map::Rates rates{{iops}};
  rates[map::limit::burst_iops] = burst_iops;
  rates[map::limit::burst_s] = burst_s;
  return rates;
}

}  // namespace

TEST_CASE("no more operations begin than the limit allows, from the first second on") {
  TriedLimiter tried(map::Rates{{1000}});
  CHECK_EQ(tried.begun(seconds(1)), 1010);
  CHECK_EQ(tried.begun(seconds(1)), 1000);
}

TEST_CASE("bytes are limited beside operations, and the narrower limit counts") {
  CHECK_EQ(TriedLimiter(map::Rates{{1000, 100 << 20}}).begun(seconds(10), 1 << 20), 1001);
  CHECK_EQ(TriedLimiter(map::Rates{{50, 100 << 20}}).begun(seconds(10), 1 << 20), 501);
}

TEST_CASE("idleness is not saved up") {
  TriedLimiter tried(map::Rates{{1000}});
  tried.now = tried.now + seconds(60);
  CHECK_EQ(tried.begun(milliseconds(100)), 110);
}

TEST_CASE("who waits gets what the limit allows, however late it is let go") {
  TriedLimiter tried(map::Rates{{1000}});
  // They have waited from the start, while the process was not run for 30 ms.
  const io::Instant late = io::Instant{} + milliseconds(30);
  const auto let_go = [&] {
    uint64_t count = 0;
    for (; tried.free_at() <= late; ++count) tried.limiter.pay(map::limit::iops, 1, {0});
    return count;
  };
  CHECK_EQ(let_go(), 41);
  // But they were not asked for before the limits were others.
  tried.limiter.set({{2000}}, late);
  CHECK_EQ(let_go(), 21);
}

TEST_CASE("one operation that is larger than a second's share is paid for afterwards") {
  TriedLimiter tried(map::Rates{{0, 1 << 20}});
  CHECK_EQ(tried.begun(milliseconds(1), 4 << 20), 1);
  CHECK_EQ(tried.free_at(), io::Instant{} + seconds(4) - Limiter::tolerance);
}

TEST_CASE("a burst runs at its rate for its time, and what is not used refills it") {
  TriedLimiter tried(bursting(1000, 4000, 5));
  CHECK_EQ(tried.begun(seconds(4)), 16'040);
  CHECK_EQ(tried.begun(seconds(3)), 4000 + 2000 - 30);
  CHECK_EQ(tried.begun(seconds(2)), 2000);
  tried.now = tried.now + seconds(3);  // a fifth of the credit
  CHECK_EQ(tried.begun(seconds(2)), 3000 + 2000);
}

TEST_CASE("a change of the limits does not refill a burst") {
  TriedLimiter tried(bursting(1000, 4000, 5));
  tried.begun(seconds(6));
  tried.limiter.set(bursting(100, 4000, 5), tried.now);
  CHECK_EQ(tried.begun(seconds(1)), 101);
}
