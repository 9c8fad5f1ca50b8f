#include "storage/serve/disk_judge.h"

#include <doctest/doctest.h>

using namespace sp;
using namespace sp::serve;
using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

constexpr DiskLimits bounds = solid_limits;

DiskWindow window(io::Duration nearly_all, io::Duration each) { return {100, nearly_all, each}; }

bool slow_after(uint32_t windows, const DiskWindow& own, const std::vector<DiskWindow>& others) {
  DiskJudge judge;
  for (uint32_t i = 0; i < windows; ++i) judge.look(own, others, bounds);
  return judge.is_slow();
}

}  // namespace

TEST_CASE("times are counted within a fifth, from nothing to more than an hour") {
  for (const int64_t us : {0, 1, 3, 4, 7, 100, 12345, 1'000'000, 2'000'000'000}) {
    const size_t place = io::DiskCounts::place_of(microseconds(us));
    CAPTURE(us);
    CHECK_LE(io::DiskCounts::time_of(place).count(), us * 1000);
    CHECK_GT(io::DiskCounts::time_of(place + 1).count(), us * 1000);
    CHECK_LE(io::DiskCounts::time_of(place + 1).count(), us * 1250 + 1000);
  }
}

TEST_CASE("a window is what has ended since the one before it") {
  io::DiskCounts before;
  before.ended[io::DiskCounts::place_of(seconds(1))] = 1000;
  io::DiskCounts after = before;
  after.ended[io::DiskCounts::place_of(milliseconds(1))] += 90;
  after.ended[io::DiskCounts::place_of(milliseconds(300))] += 10;
  after.busy = before.busy + seconds(1);
  const DiskWindow found = window_between(before, after);
  CHECK_EQ(found.ended, 100);
  CHECK_EQ(found.each, milliseconds(10));
  CHECK_LE(found.nearly_all, milliseconds(1));
  CHECK_EQ(found.nearly_none, found.nearly_all);
  CHECK_EQ(window_between(after, after).ended, 0);
}

TEST_CASE("a disk is slow when it was so for a while") {
  const DiskWindow slow = window(milliseconds(500), milliseconds(400));
  CHECK_FALSE(slow_after(DiskJudge::slow_windows - 1, slow, {}));
  CHECK(slow_after(DiskJudge::slow_windows, slow, {}));
  DiskJudge judge;
  for (int i = 0; i < 20; ++i) {
    judge.look(slow, {}, bounds);
    judge.look(i % 2 == 0 ? slow : window(milliseconds(1), milliseconds(1)), {}, bounds);
  }
  CHECK_FALSE(judge.is_slow());
}

TEST_CASE("a lower limit holds for a disk that is hardly ever quick") {
  const auto time = milliseconds(100);
  CHECK(slow_after(9, {100, time, time, time}, {}));
  CHECK_FALSE(slow_after(9, {100, time, time, milliseconds(1)}, {}));
  CHECK_FALSE(slow_after(9, {100, time, milliseconds(2), time}, {}));  // load
  CHECK_FALSE(slow_after(9, {3, time, time, time}, {}));               // it sleeps in between
}

TEST_CASE("a long queue at a disk that gets much done is load, and no fault of it") {
  CHECK_FALSE(slow_after(9, window(milliseconds(500), milliseconds(2)), {}));
}

TEST_CASE("where all disks of a class are slow the machine is, and nobody is taken out") {
  const DiskWindow slow = window(milliseconds(900), milliseconds(400));
  const DiskWindow other = window(milliseconds(400), milliseconds(300));
  const DiskWindow well = window(milliseconds(1), milliseconds(1));
  CHECK_FALSE(slow_after(9, slow, {other, other, well}));
  CHECK(slow_after(9, slow, {other, well, well}));
  CHECK(slow_after(9, slow, {DiskWindow{}}));  // the other one had nothing to do
  DiskJudge judge;
  for (uint32_t i = 0; i < DiskJudge::slow_windows; ++i) judge.look(slow, {other}, bounds);
  CHECK(judge.is_over_limits());
  judge.look(window(milliseconds(900), milliseconds(2)), {other}, bounds);  // load
  CHECK_FALSE(judge.is_over_limits());
}
