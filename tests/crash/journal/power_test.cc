// The power fails at any operation of the hard disk or of its journal.
#include "crash/journal/journal_rig.h"
#include "storage/disk/rewrite_superblocks.h"

using namespace sp;
using namespace sp::test;
using std::chrono::milliseconds;

namespace {

// The opening is interrupted too, at a later operation each time.
void open_through_crashes(JournalRig& rig) {
  for (uint64_t operations = 1 + rig.random.below(40);; operations += 1 + rig.random.below(60)) {
    rig.disks().fail_after(rig.random.below(2) == 0 ? "/drive" : "/flash", operations);
    const Status opened = rig.open();
    if (opened.ok() && !rig.has_stopped()) break;
    INFO((opened.ok() ? "" : opened.error().message()));
    REQUIRE(rig.has_stopped());
    rig.crash();
  }
  for (const char* path : {"/drive", "/flash"}) rig.disks().fail_after(path, UINT64_MAX / 2);
}

}  // namespace

TEST_CASE("journal: no acknowledged write is lost when the power fails at any operation") {
  for (const char* path : {"/drive", "/flash"}) {
    for (uint64_t operation = 1; operation <= 120; operation++) {
      CAPTURE(operation);
      JournalRig rig(operation);
      for (int life = 0; life < 2; life++) {
        rig.disks().fail_after(path, operation);
        rig.work(400);
        rig.crash();
        open_through_crashes(rig);
        REQUIRE(rig.journal().is_in_use());
        REQUIRE(rig.wrong_pages() == 0);
      }
    }
  }
}

// The discard reaches the crash point, and the hard disk drops the completions of all later calls.
TEST_CASE("journal: the flash works a little longer than the hard disk when the power fails") {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    CAPTURE(seed);
    JournalRig rig(seed);
    rig.disks().fail_after("/drive", 1);
    rig.device->discard(JournalRig::drive_bytes / 2, 4096, [](const Status&) {});
    for (uint64_t page = 0; page < JournalRig::page_count - 64; page++) {
      rig.start_write(JournalRig::first_page + page, page == 20 * seed ? 64 : 1);
      rig.world.run_for(std::chrono::microseconds(rig.random.below(60)));
    }
    rig.world.run_for(milliseconds(100));
    REQUIRE(rig.has_stopped());
    rig.crash();
    REQUIRE(rig.open().ok());
    CHECK(rig.wrong_pages() == 0);
  }
}

TEST_CASE("journal: a killed process and a power failure after the next opening lose nothing") {
  for (uint64_t seed = 1; seed <= 40; seed++) {
    CAPTURE(seed);
    JournalRig rig(seed);
    rig.work(10 + 3 * static_cast<uint32_t>(seed));
    REQUIRE(rig.wrong_pages() == 0);
    rig.crash(io::SimHost::Death::process);
    open_through_crashes(rig);
    rig.work(static_cast<uint32_t>(seed % 4));
    rig.crash();
    REQUIRE(rig.open(disk::UnlockFor::reading).ok());
    REQUIRE(rig.wrong_pages() == 0);
  }
}

TEST_CASE("journal: the power fails at any operation of a change, a removal or an orderly stop") {
  for (uint64_t seed = 1; seed <= 240; seed++) {
    CAPTURE(seed);
    JournalRig rig(seed);
    rig.make_journal("/second");
    rig.work(30);
    rig.disks().fail_after(seed % 4 == 0 ? "/flash" : "/drive", 1 + seed / 3);
    const auto ignored = [](const Status&) {};
    if (seed % 3 == 0) rig.journal().change("/second", ignored);
    if (seed % 3 == 1) rig.journal().change("", ignored);
    if (seed % 3 == 2) rig.journal().suspend(ignored);
    rig.work(200);
    rig.crash();
    REQUIRE(rig.open().ok());
    REQUIRE(rig.wrong_pages() == 0);
  }
}

TEST_CASE("journal: the power fails at any operation after the flash has failed") {
  for (uint64_t seed = 1; seed <= 100; seed++) {
    CAPTURE(seed);
    JournalRig rig(seed);
    rig.work(20 + static_cast<uint32_t>(seed % 7) * 10);
    rig.disks().fail_next("/flash", io::SimDisks::Kind::write);
    rig.disks().fail_after("/drive", seed);
    rig.work(200);
    CHECK(rig.failed_writes == 0);
    rig.crash();
    REQUIRE(rig.open().ok());
    REQUIRE(rig.wrong_pages() == 0);
  }
}

TEST_CASE("journal: a large write is not undone by the replay of an older small one") {
  JournalRig rig(1);
  rig.write(JournalRig::first_page + 5);
  rig.write(JournalRig::first_page, 100);
  CHECK(rig.wrong_pages() == 0);
  rig.crash();
  REQUIRE(rig.open().ok());
  CHECK(rig.wrong_pages() == 0);
}

TEST_CASE("journal: either anchor is enough") {
  for (const uint64_t offset : disk::journal::anchor_offsets) {
    JournalRig rig(2);
    rig.work(300);
    rig.finish_work();
    rig.world.run_for(milliseconds(3000));
    rig.write(JournalRig::first_page);
    rig.crash();
    rig.disks().make_unreadable("/flash", offset, 512);
    REQUIRE(rig.open().ok());
    CHECK(rig.wrong_pages() == 0);
  }
}

TEST_CASE("journal: a superblock that somebody else writes still names the journal") {
  JournalRig rig(3);
  disk::Superblock stale = rig.superblock;  // from before it had one
  REQUIRE(stale.journal.uuid == 0);
  stale.created_ms++;
  rig.write(JournalRig::first_page);
  REQUIRE(
      rig.blocking([&](auto done) { disk::rewrite_superblocks(*rig.device, stale, done); }).ok());
  rig.crash();
  REQUIRE(rig.open().ok());
  CHECK(rig.superblock.created_ms == stale.created_ms);
  CHECK(rig.wrong_pages() == 0);
}

TEST_CASE("journal: a store on it keeps each acknowledged write through power failures") {
  const auto open_store = [](JournalRig& rig) {
    REQUIRE(rig.blocking([&](auto done) {
                 store::Store::open(rig.host(), std::move(rig.device), {}, [&rig, done](auto made) {
                   if (!made.ok()) return done(made.error());
                   rig.store = std::move(made).value();
                   done(Status());
                 });
               })
                .ok());
  };
  for (uint64_t seed = 1; seed <= 60; seed++) {
    CAPTURE(seed);
    JournalRig rig(seed);
    open_store(rig);
    rig.disks().fail_after(seed % 2 == 0 ? "/flash" : "/drive", 1 + 2 * seed);
    uint32_t written = 0;
    const auto count_of = [](uint32_t nth) -> uint16_t { return nth % 9 == 8 ? 70 : 2; };
    for (; written < 300; written++) {
      const Buffer data = block_of(written, count_of(written));
      const auto record = StoreRig::record(store::WriteKind::data, {1, written}, 0,
                                           count_of(written), Version(1, written + 1));
      const auto prepare = [&](auto done) {
        rig.store->prepare(record, crcs_of(data), data, 0, done);
      };
      if (!rig.blocking(prepare).ok()) break;
      rig.store->decide(record.set, record.version);
    }
    rig.crash();
    open_through_crashes(rig);
    open_store(rig);
    rig.store->decide({1, 0}, Version(1, written));
    for (uint32_t nth = 0; nth < written; nth++) {
      const Buffer into = Buffer::zeroed(count_of(nth) * size_t{4096});
      REQUIRE(rig.blocking([&](auto done) {
                   rig.store->read(
                       {1, nth}, 0, count_of(nth), into.mutable_bytes(),
                       [done](auto read) { done(read.ok() ? Status() : read.error()); });
                 })
                  .ok());
      REQUIRE(crcs_of(into) == crcs_of(block_of(nth, count_of(nth))));
    }
  }
}
