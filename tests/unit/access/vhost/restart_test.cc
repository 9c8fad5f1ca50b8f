// The back end ends, or the guest migrates, between any two accesses to shared memory.
#include "unit/access/vhost/rig.h"

namespace sp::vhost::test {
namespace {

// Writes its own block and reads it back, several times.
struct Stream {
  static constexpr uint64_t rounds = 3;
  Rig& rig;
  uint64_t block = 0, round = 0;
  std::vector<std::byte> written, read_back;

  void write() {
    written = filled(8192, 1 + block * rounds + round);
    rig.guest.write(block * 8192, written, [this](const Status& status) {
      REQUIRE(status.ok());
      read();
    });
  }
  void read() {
    read_back = filled(8192, 0);
    rig.guest.read(block * 8192, read_back, [this](const Status& status) {
      REQUIRE(status.ok());
      REQUIRE(read_back == written);
      if (++round < rounds) write();
    });
  }
};

struct Streams {
  explicit Streams(Rig& rig) {
    for (uint64_t block = 0; block < 5; ++block) all.emplace_back(Stream{rig, block}).write();
  }
  bool have_ended() const {
    return std::all_of(all.begin(), all.end(),
                       [](const Stream& stream) { return stream.round == Stream::rounds; });
  }
  std::deque<Stream> all;
};

// Runs a back end up to its access number `last`, and undoes what it stored later.
// False: the work ended before that access.
bool run_until_crash(Rig& rig, size_t last) {
  std::vector<std::byte> bytes, marks;
  size_t accesses = 0, interrupts = 0;
  rig.memory.after_access = [&] {
    if (++accesses != last) return;
    bytes = rig.bytes;
    marks = rig.marks;
    interrupts = rig.interrupts;
  };
  rig.start();
  for (rig.run_back_end(); bytes.empty() && std::exchange(rig.interrupts, 0) > 0;
       rig.run_back_end())
    REQUIRE(rig.guest.interrupt().ok());
  rig.memory.after_access.reset();
  rig.disk.reset();
  if (bytes.empty()) return false;
  std::copy(bytes.begin(), bytes.end(), rig.bytes.begin());
  std::copy(marks.begin(), marks.end(), rig.marks.begin());
  rig.interrupts = interrupts;
  return true;
}

}  // namespace

TEST_CASE("each request is answered once if the back end ends after any access") {
  for (const uint64_t features : {feature::event_index, uint64_t{0}}) {
    for (const bool guest_polls : {false, true}) {
      size_t last = 1;
      for (;; ++last) {
        CAPTURE(last);
        Rig rig({4, 8192}, features);
        const Streams streams(rig);
        if (!run_until_crash(rig, last)) break;
        // A guest that polls reuses the descriptors of answers whose marks are still set.
        if (guest_polls) REQUIRE(rig.guest.interrupt().ok());
        run_until_crash(rig, 1 + last % 7);  // the successor ends during its recovery
        rig.start();
        rig.run();
        REQUIRE(rig.fault == "");
        REQUIRE(streams.have_ended());
      }
      CHECK(last > 300);
    }
  }
}

TEST_CASE("requests of an earlier attachment fail and are not repeated") {
  for (const Tenure later : {Tenure{7, 2}, Tenure{8, 1}}) {
    Rig rig;
    const auto content = filled(4096, 1);
    rig.device.hold(true);
    rig.start();
    rig.guest.write(0, content, rig.count());
    rig.run();
    rig.disk.reset();
    rig.start(later);
    rig.guest.write(4096, content, rig.count());
    rig.run();
    CHECK(rig.failed == 2);
    CHECK(rig.device.operations_waiting() == 1);
  }
}

TEST_CASE("a queue stops only when nothing is open") {
  Rig rig;
  const auto content = filled(4096, 1);
  rig.device.hold(true);
  rig.start();
  rig.guest.write(0, content, rig.count());
  rig.run();
  REQUIRE(!rig.disk->stop(0));
  SUBCASE("in the same process") {}
  SUBCASE("in a successor") {
    rig.start();
    REQUIRE(!rig.disk->stop(0));
  }
  rig.guest.write(4096, content, rig.count());
  rig.device.hold(false);
  rig.run();
  CHECK(rig.drains == 1);
  CHECK(rig.succeeded == 1);
  CHECK(rig.disk->stop(0).value_or(0) == 1);
  rig.start();
  rig.run();
  CHECK(rig.succeeded == 2);
}

TEST_CASE("the dirty log brings each store of the back end to the target of a migration") {
  for (size_t last = 1;; ++last) {
    CAPTURE(last);
    Rig rig;
    const auto content = filled(32768, 9);
    rig.device.write(0, content, rig.count());
    auto read = filled(32768, 0);
    for (size_t at = 0; at < read.size(); at += 8192)
      rig.guest.read(at, MutableBytes(read).subspan(at, 8192), rig.count());
    rig.run_back_end();

    std::vector<std::byte> log(8), target = rig.bytes;
    const auto copy_dirty_pages = [&] {
      for (size_t page = 0; page < target.size() / 4096; ++page) {
        if ((log[page / 8] >> page % 8 & std::byte{1}) != std::byte{0})
          std::memcpy(&target[page * 4096], &rig.bytes[page * 4096], 4096);
      }
      std::fill(log.begin(), log.end(), std::byte{0});
    };
    rig.memory.set_log(log);
    size_t accesses = 0;
    rig.memory.after_access = [&] {
      if (++accesses == last) copy_dirty_pages();
    };
    rig.start();
    rig.run_back_end();
    REQUIRE(rig.disk->stop(0).value_or(0) == 4);
    copy_dirty_pages();
    REQUIRE(target == rig.bytes);
    if (accesses < last) break;
  }
}

TEST_CASE("the indexes of a ring wrap around across restarts") {
  Rig rig({64, 4096});
  for (size_t round = 1; round <= 70; ++round) {
    for (size_t i = 0; i < 1000; ++i) rig.guest.flush(rig.count());
    REQUIRE(run_until_crash(rig, 97 * round));
    rig.start();
    rig.run();
  }
  CHECK(rig.succeeded == 70000);
}

}  // namespace sp::vhost::test
