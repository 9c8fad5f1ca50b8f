#include "storage/serve/slow_copies.h"

#include <doctest/doctest.h>

#include <array>

namespace sp::serve {
namespace {

// Disk N is on node N. Disk 1 is the primary.
struct TimedCopies {
  using Disks = std::vector<DiskId>;
  TimedCopies() {
    for (const DiskId id : disks) {
      const ServiceId server{ServiceKind::server, id, 1};
      map.services[server] = {.id = server, .up = true};
      map.disks[id] = {.id = id, .server = server, .up = true};
    }
  }
  // One write a second.
  Disks after(int writes, int first_ms, int second_ms, int third_ms) {
    using std::chrono::milliseconds;
    const std::array<io::Duration, 3> times{milliseconds(first_ms), milliseconds(second_ms),
                                            milliseconds(third_ms)};
    for (; writes > 0; --writes) slow.note(map, disks, times, now = now + std::chrono::seconds(1));
    return slow.slow_disks(map, now);
  }

  Disks disks{1, 2, 3};
  map::Map map;
  SlowCopies slow;
  io::Instant now;
};

TEST_CASE_FIXTURE(TimedCopies,
                  "a copy is slow when nearly every write has waited for it for long") {
  CHECK(after(10, 1, 1, 250).empty());
  CHECK(after(10, 1, 1, 250) == Disks{3});
  CHECK(after(20, 250, 1, 1) == Disks{1});
}

TEST_CASE_FIXTURE(TimedCopies, "no copy is slow if all are, or all but the primary") {
  CHECK(after(60, 200, 300, 900).empty());
  CHECK(after(60, 1, 300, 300).empty());
  disks.pop_back();
  CHECK(after(60, 1, 300, 0).empty());
}

TEST_CASE_FIXTURE(TimedCopies, "a copy is not slow for its hiccups, or for being a hard disk") {
  for (int i = 0; i < 60; ++i) {
    CHECK(after(2, 1, 1, 900).empty());
    after(1, 1, 1, 1);
  }
  map.disks[3].solid_state = false;
  CHECK(after(60, 1, 1, 900).empty());
  map.disks[2].solid_state = false;
  CHECK(after(60, 1, 20, 900) == Disks{3});
}

}  // namespace
}  // namespace sp::serve
