#include "storage/serve/copy_judge.h"

#include <doctest/doctest.h>

#include <array>

namespace sp::serve {
namespace {

// Disk N is on node N. The judge is on node 1, and disk 1 is the primary.
struct JudgedCopies {
  using Disks = std::vector<DiskId>;
  using Ms = std::chrono::milliseconds;

  JudgedCopies() {
    for (const DiskId id : disks) {
      map.nodes[id] = {.id = id, .name = "node" + std::to_string(id)};
      map.services[server(id)] = {.id = server(id), .up = true};
      map.disks[id] = {.id = id, .server = server(id), .up = true};
    }
    wait(1000);
  }
  static ServiceId server(NodeId node) { return {ServiceKind::server, node, 1}; }
  void wait(int ms) {
    for (; ms > 0; ms -= 50) {
      now = now + Ms(std::min(ms, 50));
      for (const DiskId disk : judge.tick(now))
        judge.note_drive(disk, drive, now + -answer_time, now);
    }
  }
  Disks sick() {
    Disks found;
    for (const auto& row : judge.sick_disks(map, now)) found.push_back(row.first);
    return found;
  }
  Disks after_writes(int count, std::array<int, 3> ms, int period_ms = 1000) {
    const std::array<io::Duration, 3> times{Ms(ms[0]), Ms(ms[1]), Ms(ms[2])};
    for (; count > 0; --count) {
      const io::Instant ordered = now;
      wait(period_ms);
      judge.note_write(map, disks, times, ordered);
    }
    return sick();
  }
  Disks after_silences(int count, int seconds_apart, const std::vector<NodeId>& nodes) {
    for (; count > 0; --count) {
      wait(seconds_apart * 1000);
      for (const bool up : {false, true}) {
        for (const NodeId node : nodes) {
          map.services[server(node)].up = up;
          map.services[server(node)].start_id += up && restarts ? 1 : 0;
          judge.note_server(map, server(node), now);
        }
      }
    }
    return sick();
  }
  io::Duration time_until_overdue() {
    const io::Instant since = now;
    while (!judge.is_overdue(3, since, now)) wait(50);
    return now - since;
  }

  Disks disks{1, 2, 3};
  map::Map map;
  CopyJudge judge{server(1)};
  io::Instant now;
  wire::DriveState drive = wire::DriveState::inactive;
  io::Duration answer_time{};
  bool restarts = false;
};

TEST_CASE_FIXTURE(JudgedCopies, "a copy is sick when writes have waited for it alone for long") {
  CHECK(after_writes(10, {1, 1, 250}).empty());
  CHECK(after_writes(10, {1, 1, 250}) == Disks{3});
  CHECK(after_writes(100, {250, 1, 1}) == Disks{1});
}

TEST_CASE_FIXTURE(JudgedCopies, "no copy is sick if all are slow, or all but the primary") {
  CHECK(after_writes(60, {200, 300, 900}).empty());
  CHECK(after_writes(60, {1, 300, 300}).empty());
  disks.pop_back();
  CHECK(after_writes(60, {1, 300, 0}).empty());
}

TEST_CASE_FIXTURE(JudgedCopies, "a copy in the other room is compared with the copies there") {
  map.nodes[1].room = map.nodes[2].room = "east";
  map.nodes[3].room = "west";
  CHECK(after_writes(60, {1, 1, 250}).empty());
  map.nodes[2].room = "west";
  CHECK(after_writes(60, {1, 2, 250}) == Disks{3});
}

TEST_CASE_FIXTURE(JudgedCopies, "a copy is judged by the time of the waits, not by their number") {
  for (int i = 0; i < 60; ++i) {
    CHECK(after_writes(1, {1, 1, 900}).empty());
    after_writes(100, {1, 1, 1}, 20);
  }
  for (int i = 0; i < 60; ++i) {
    after_writes(1, {1, 1, 400}, 400);
    after_writes(100, {1, 1, 1}, 1);
  }
  CHECK(sick() == Disks{3});
}

TEST_CASE_FIXTURE(JudgedCopies, "a hard disk is compared only with a hard disk") {
  map.disks[3].solid_state = false;
  CHECK(after_writes(60, {1, 1, 900}).empty());
  map.disks[2].solid_state = false;
  CHECK(after_writes(60, {1, 20, 900}) == Disks{3});
}

TEST_CASE_FIXTURE(JudgedCopies, "the load of a drive excuses it, but not its slow network") {
  drive = wire::DriveState::loaded;
  CHECK(after_writes(100, {1, 1, 250}, 250).empty());
  answer_time = Ms(200);
  CHECK(after_writes(100, {1, 1, 250}, 250) == Disks{3});
}

TEST_CASE_FIXTURE(JudgedCopies, "a copy is waited for as long as its drive explains") {
  CHECK_EQ(time_until_overdue(), limits::copy_timeout);
  drive = wire::DriveState::working;
  CHECK_EQ(time_until_overdue(), CopyJudge::working_patience);
  drive = wire::DriveState::loaded;
  CHECK_EQ(time_until_overdue(), CopyJudge::loaded_patience);
}

TEST_CASE_FIXTURE(JudgedCopies, "a disk is sick from its fourth timeout within two minutes") {
  CHECK(after_silences(10, 60, {3}).empty());
  CHECK(after_silences(10, 0, {3}).empty());
  wait(120'000);
  CHECK(after_silences(3, 4, {2}).empty());
  CHECK(after_silences(1, 4, {2}) == Disks{2});
}

TEST_CASE_FIXTURE(JudgedCopies, "restarts of a server are no timeouts") {
  restarts = true;
  CHECK(after_silences(10, 4, {2}).empty());
}

TEST_CASE_FIXTURE(JudgedCopies, "nodes that fail together are sick only as one fault set") {
  CHECK(after_silences(10, 4, {2, 3}).empty());
  map.nodes[2].fault_set = map.nodes[3].fault_set = "rack";
  CHECK_EQ(after_silences(1, 4, {2, 3}).size(), 2);
}

TEST_CASE_FIXTURE(JudgedCopies, "the complaints of a server are void when its disk is suspended") {
  for (int i = 0; i < 4; ++i) {
    wait(4000);
    judge.note_timeout(3, now);
  }
  REQUIRE(sick() == Disks{3});
  map.disk_care[1] = {.disk = 1, .trial = map::Trial::out, .suspended = true};
  CHECK(sick().empty());
  map.disk_care.erase(1);
  CHECK(sick().empty());
}

}  // namespace
}  // namespace sp::serve
