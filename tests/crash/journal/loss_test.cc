// The journal fails, or is lost, damaged, foreign or old.
#include "crash/journal/journal_rig.h"
#include "platform/base/reason.h"

using namespace sp;
using namespace sp::test;
using std::chrono::seconds;

namespace {

void check_refused(JournalRig& rig, Code code, std::string_view words) {
  for (const auto purpose : {disk::UnlockFor::reading, disk::UnlockFor::writing}) {
    const Status opened = rig.open(purpose);
    REQUIRE_FALSE(opened.ok());
    INFO(opened.error().message());
    CHECK(opened.error().code() == code);
    CHECK(opened.error().reason() == Reason::journal_missing);
    CHECK(opened.error().message().find(words) != std::string::npos);
  }
}

void write_three_records(JournalRig& rig) {
  for (uint64_t i = 0; i < 3; i++) rig.write(JournalRig::first_page + i);
}

}  // namespace

TEST_CASE("journal: a disk stays closed while its journal is gone, and opens where it turns up") {
  JournalRig rig(1);
  write_three_records(rig);
  rig.crash();
  REQUIRE(rig.disks().add("/moved", 4096).ok());
  REQUIRE(rig.disks().swap("/flash", "/moved").ok());
  check_refused(rig, Code::io, "/flash: it is no journal");
  rig.disks().remove("/flash");
  check_refused(rig, Code::io, "which is missing");
  rig.make_journal("/flash", JournalRig::cluster, 8);
  check_refused(rig, Code::io, "another disk, with id 8");

  rig.keys.journals.does_without = true;
  REQUIRE(rig.open(disk::UnlockFor::reading).ok());
  CHECK(rig.wrong_pages() == 3);
  CHECK_FALSE(rig.open().ok());

  rig.keys.journals = {{"/nowhere", "/moved"}};
  REQUIRE(rig.open().ok());
  CHECK(rig.wrong_pages() == 0);
  CHECK(rig.superblock_at(0).journal.path() == "/moved");
}

TEST_CASE("journal: a server opens a disk without it unchanged, until it is back") {
  JournalRig rig(1);
  write_three_records(rig);
  rig.crash();
  const Buffer before = rig.image_of("/drive");
  rig.disks().set_dead("/flash", true);
  REQUIRE(rig.open(disk::UnlockFor::serving).ok());
  CHECK(rig.wrong_pages() == 3);
  rig.world.run_for(seconds(20));
  REQUIRE(rig.journal().lack() != nullptr);
  CHECK_FALSE(rig.journal().has_returned());

  rig.disks().set_dead("/flash", false);
  SUBCASE("it comes by itself") { rig.world.run_for(seconds(6)); }
  SUBCASE("it comes at the last moment") {
    REQUIRE(rig.world.run_until([&] { return !rig.journal().is_changing(); }, seconds(5)));
    REQUIRE(rig.blocking([&](auto done) { rig.journal().give_up_own(done); }).ok());
  }
  CHECK(rig.journal().has_returned());
  CHECK(std::ranges::equal(before.bytes(), rig.image_of("/drive").bytes()));
  const Buffer page = Buffer::allocate(4096);
  CHECK_FALSE(
      rig.blocking([&](auto done) { rig.device->read(0, page.mutable_bytes(), done); }).ok());
  REQUIRE(rig.open(disk::UnlockFor::serving).ok());
  CHECK(rig.journal().lack() == nullptr);
  CHECK(rig.wrong_pages() == 0);
}

TEST_CASE("journal: one that was given up is never replayed, and the lack outlasts each crash") {
  for (uint64_t operations = 1, ended = 0; ended == 0; operations++) {
    CAPTURE(operations);
    JournalRig rig(operations);
    write_three_records(rig);
    rig.crash();
    const Buffer right = rig.image_of("/flash");
    rig.disks().wipe("/flash");
    REQUIRE(rig.open(disk::UnlockFor::serving).ok());
    rig.disks().fail_after("/drive", operations);
    ended = rig.blocking([&](auto done) { rig.journal().give_up_own(done); }).ok() ? 1 : 0;
    rig.crash();
    rig.disks().poke("/flash", 0, right.bytes());
    REQUIRE(rig.open(disk::UnlockFor::serving).ok());
    if (!rig.journal().is_given_up()) {
      CHECK(ended == 0);
      CHECK(rig.wrong_pages() == 0);
      continue;
    }
    write_three_records(rig);
    REQUIRE(rig.blocking([&](auto done) { rig.journal().end_lack(done); }).ok());
    rig.crash();
    REQUIRE(rig.open().ok());
    CHECK(rig.journal().is_in_use());
    CHECK(rig.wrong_pages() == 0);
  }
}

TEST_CASE("journal: one that was left is used again only when its drive is fast") {
  JournalRig rig(1);
  rig.work(20);
  const Error why(Code::timed_out, "it is slow");
  REQUIRE(rig.blocking([&](auto done) { rig.journal().leave(why, done); }).ok());
  CHECK(rig.journal().state().problem == "it is slow");
  io::SimDiskOptions slow;
  slow.latency_mean = std::chrono::milliseconds(200);
  rig.disks().set_options("/flash", slow);
  CHECK_FALSE(rig.blocking([&](auto done) { rig.journal().resume(done); }).ok());
  CHECK(rig.journal().state().problem == "its drive is too slow in a test");
  rig.disks().set_options("/flash", {});
  CHECK(rig.blocking([&](auto done) { rig.journal().resume(done); }).ok());
  CHECK(rig.journal().is_in_use());
  rig.finish_work();
  CHECK(rig.wrong_pages() == 0);
}

TEST_CASE("journal: a store refuses a disk whose journal nobody has opened") {
  JournalRig rig(1);
  rig.crash();
  const Status opened = rig.blocking([&](auto done) {
    store::Store::open(rig.host(), rig.host().disks.open("/drive", {}).value(), {},
                       [done](auto made) { done(made.ok() ? Status() : made.error()); });
  });
  REQUIRE_FALSE(opened.ok());
  CHECK(opened.error().message() == "the disk has a journal, which was not opened");
}

TEST_CASE(
    "journal: after an orderly stop the disk opens without it, and takes it when it is back") {
  JournalRig rig(2);
  rig.work(100);
  REQUIRE(rig.blocking([&](auto done) { rig.journal().suspend(done); }).ok());
  rig.finish_work();
  rig.crash();
  rig.disks().set_dead("/flash", true);
  REQUIRE(rig.open().ok());
  CHECK(rig.wrong_pages() == 0);
  CHECK_FALSE(rig.journal().state().problem.empty());
  rig.work(20);
  rig.disks().set_dead("/flash", false);
  REQUIRE(rig.journal().is_worth_resuming());
  REQUIRE(rig.blocking([&](auto done) { rig.journal().resume(done); }).ok());
  CHECK(rig.journal().is_in_use());
  CHECK(rig.journal().state().problem.empty());
  CHECK(rig.wrong_pages() == 0);
}

TEST_CASE("journal: a damaged or unreadable record before a later one is not the end") {
  for (uint64_t page = 0; page < 4; page++) {
    JournalRig rig(3);
    write_three_records(rig);
    rig.crash();
    const uint64_t offset = disk::journal::ring_offset + page * 4096;
    page % 3 == 0 ? rig.disks().poke("/flash", offset, block_of(page).bytes())
                  : rig.disks().make_unreadable("/flash", offset, 512);
    check_refused(rig, Code::damaged, "has a damaged record at offset");
  }
}

TEST_CASE("journal: an older copy of it is not replayed over newer data") {
  JournalRig rig(4);
  write_three_records(rig);
  const Buffer old = rig.image_of("/flash");
  write_three_records(rig);
  rig.world.run_for(seconds(2));
  rig.crash();
  const Buffer right = rig.image_of("/flash");
  rig.disks().poke("/flash", 0, old.bytes());
  check_refused(rig, Code::damaged, "is older than the disk");

  rig.disks().poke("/flash", 0, right.bytes());
  REQUIRE(rig.open().ok());
  rig.crash();
  rig.disks().poke("/flash", 0, old.bytes());
  check_refused(rig, Code::damaged, "belongs to another state of the disk");
}

TEST_CASE("journal: records of an earlier opening are not replayed") {
  JournalRig rig(5);
  write_three_records(rig);
  rig.crash();
  REQUIRE(rig.open().ok());
  rig.write(JournalRig::first_page + 2);
  rig.crash();
  REQUIRE(rig.open().ok());
  CHECK(rig.wrong_pages() == 0);
}

TEST_CASE("journal: the disk goes on alone when the flash dies or hangs") {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    CAPTURE(seed);
    JournalRig rig(seed);
    rig.work(7 * static_cast<uint32_t>(seed));
    seed % 2 == 0 ? rig.disks().set_dead("/flash", true)
                  : rig.disks().stall("/flash", seconds(600));
    rig.work(60);
    rig.finish_work();
    CHECK(rig.failed_writes == 0);
    CHECK_FALSE(rig.journal().is_in_use());
    CHECK(rig.journal().is_worth_resuming());
    CHECK_FALSE(rig.journal().state().problem.empty());
    rig.crash();
    rig.disks().remove("/flash");
    REQUIRE(rig.open().ok());
    CHECK(rig.wrong_pages() == 0);
  }
}

TEST_CASE("journal: a flash that hangs keeps neither a complete disk closed nor its change open") {
  JournalRig rig(9);
  REQUIRE(rig.blocking([&](auto done) { rig.journal().suspend(done); }).ok());
  rig.crash();
  rig.disks().stall("/flash", seconds(600));
  REQUIRE(rig.open().ok());
  CHECK(rig.journal().state().problem == "/flash: its drive does not answer");
  CHECK_FALSE(rig.change("/flash").ok());
  CHECK(rig.change("").ok());
}

TEST_CASE("journal: an orderly stop waits for a change, and leaves the disk complete") {
  JournalRig rig(10);
  rig.make_journal("/second");
  write_three_records(rig);
  rig.journal().change("/second", [](const Status&) {});
  REQUIRE(rig.blocking([&](auto done) { rig.journal().suspend(done); }).ok());
  CHECK(rig.superblock_at(0).journal.path() == "/second");
  CHECK_FALSE(rig.superblock_at(0).journal.is_in_use());
}

TEST_CASE("journal: a superblock that a crash left in use is corrected also without the journal") {
  JournalRig rig(11);
  constexpr uint64_t last = JournalRig::drive_bytes - 4096;
  const auto in_use = disk::encode_superblock(rig.superblock_at(last));
  REQUIRE(rig.blocking([&](auto done) { rig.journal().suspend(done); }).ok());
  rig.crash();
  rig.disks().poke("/drive", last, in_use);
  rig.disks().remove("/flash");
  REQUIRE(rig.open().ok());
  CHECK_FALSE(rig.superblock_at(last).journal.is_in_use());
}

TEST_CASE("journal: an error of the hard disk fails all later writes, and loses nothing") {
  for (const auto kind : {io::SimDisks::Kind::write, io::SimDisks::Kind::flush}) {
    JournalRig rig(6);
    write_three_records(rig);
    rig.disks().fail_next("/drive", kind);
    rig.world.run_for(seconds(2));
    rig.write(JournalRig::first_page + 9);
    CHECK(rig.failed_writes == 1);
    CHECK_FALSE(rig.blocking([&](auto done) { rig.device->flush(done); }).ok());
    rig.crash();
    REQUIRE(rig.open().ok());
    CHECK(rig.wrong_pages() == 0);
  }
}

TEST_CASE("journal: a change takes only a spare of the cluster, and leaves an empty spare") {
  JournalRig rig(7);
  rig.make_journal("/foreign", JournalRig::cluster + 1);
  rig.make_journal("/taken", JournalRig::cluster, 8);
  rig.make_journal("/spare");
  write_three_records(rig);
  for (const char* path : {"/foreign", "/taken", "/drive", "/nowhere"}) {
    CHECK_FALSE(rig.change(path).ok());
    CHECK(rig.journal().is_in_use());
  }
  REQUIRE(rig.change("/flash").ok());
  REQUIRE(rig.change("/spare").ok());
  const Buffer left = rig.image_of("/flash");
  CHECK(disk::journal::decode_anchor(left.bytes()).value().disk == 0);
  CHECK(std::ranges::count(left.bytes().subspan(disk::journal::ring_offset), std::byte{}) ==
        JournalRig::flash_bytes - disk::journal::ring_offset);

  // Programs before version 0.4 know the format versions 1 and 2.
  const auto version = [&rig] { return load<uint32_t>(rig.image_of("/drive").bytes().subspan(8)); };
  CHECK(version() == disk::journaled_format_version);
  REQUIRE(rig.change("").ok());
  CHECK(version() == disk::format_version);
  CHECK(rig.journal().state().path.empty());
  CHECK(rig.wrong_pages() == 0);
}

TEST_CASE(
    "journal: small writes reach the hard disk in few commands, and large ones skip the flash") {
  JournalRig rig(8);
  const uint64_t before = rig.disks().operation_count("/drive");
  for (uint64_t i = 0; i < 7; i++) rig.write(JournalRig::first_page + i);
  CHECK(rig.disks().operation_count("/drive") == before);
  rig.world.run_for(seconds(2));
  CHECK(rig.disks().operation_count("/drive") == before + 3);  // progress, pages, flush
  CHECK(rig.journal().state().bytes_used == 0);
  const uint64_t on_flash = rig.disks().operation_count("/flash");
  rig.write(JournalRig::first_page, 64);
  CHECK(rig.disks().operation_count("/flash") == on_flash);
}
