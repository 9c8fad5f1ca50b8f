// How tasks and sessions end: aborts, resets, changes of the View.
#include "unit/access/scsi/initiator.h"

namespace sp::scsi::test {

TEST_CASE("an abort is answered when the write is over, also one that is asked for twice") {
  Shelf shelf;
  Initiator host(shelf);
  shelf.memory[1]->hold(true);
  const Told& begun = host.run(block_cdb("8a00", 0, 8), blocks_of(8, 1));
  const Told& waiting = host.run(block_cdb("9300", 0, 8), blocks_of(1, 2));
  Ended of_waiting, of_begun, again;
  host.unit->abort(waiting.task, of_waiting.over());
  host.unit->abort(begun.task, of_begun.over());
  host.unit->abort(begun.task, again.over());
  shelf.settle();
  CHECK(of_waiting.away == false);
  CHECK_FALSE(of_begun.away.has_value());
  CHECK_FALSE(again.away.has_value());
  shelf.memory[1]->hold(false);
  shelf.settle();
  CHECK(of_begun.away == false);
  CHECK(again.away == false);
  CHECK_EQ(begun.how(), "open");
  CHECK_EQ(waiting.how(), "open");
  CHECK(host.has(0, blocks_of(8, 1)));
  CHECK_EQ(host.counts().aborts, 2u);
  CHECK_EQ(host.counts().open, 0u);
}

TEST_CASE("the abort of a task that was answered spares the one that has its place") {
  Shelf shelf;
  Initiator host(shelf);
  const Told& old = host.run("00");
  const Told& young = host.start(block_cdb("8a00", 0, 8), blocks_of(8, 1));
  Ended ended;
  host.unit->abort(old.task, ended.over());
  shelf.settle();
  CHECK(ended.away == false);
  CHECK_EQ(young.how(), "good");
}

TEST_CASE("an abort that meets the end of the owner says so") {
  Shelf shelf;
  Initiator host(shelf);
  shelf.memory[1]->hold(true);
  host.run(block_cdb("8a00", 0, 8), blocks_of(8, 1));
  Ended ended;
  host.unit->abort_all(ended.over());
  shelf.exported(1).device->close();
  shelf.settle();
  CHECK(ended.away == true);
}

TEST_CASE("a reset ends the tasks of all, and RESERVE and modes, and everybody hears of it once") {
  Shelf shelf;
  Initiator one(shelf), other(shelf, "iqn.b");
  CHECK_EQ(other.how("16"), "good");
  shelf.memory[1]->hold(true);
  const Told& theirs = other.run(block_cdb("8a00", 0, 8), blocks_of(8, 1));
  CHECK_EQ(other.how("15 10 0000 10", of_hex("00000000 0a0a 22 10 08 00 0000 ffff 0000")), "good");
  const Told& own = one.start("12 00 00 00ff");
  Ended ended;
  one.unit->reset(ended.over());
  shelf.settle();
  CHECK_EQ(theirs.how(), "aborted");
  CHECK_EQ(own.how(), "open");
  CHECK_EQ(other.cleared, 1);
  CHECK_EQ(one.cleared, 0);
  CHECK_FALSE(ended.away.has_value());
  shelf.memory[1]->hold(false);
  for (Initiator* host : {&one, &other}) {
    CHECK_EQ(host->how("00"), "06/29/03");
    CHECK_EQ(host->write(0, blocks_of(1, 2)), "good");
  }
  CHECK(ended.away == false);
}

TEST_CASE("a new size is told once, not by INQUIRY, and is not lost with a task that is aborted") {
  Shelf shelf;
  Initiator host(shelf);
  shelf.memory[1]->set_size(shelf.exported(1).size_bytes = 64 << 20);
  REQUIRE(host.unit->view_changed());
  REQUIRE(host.unit->view_changed());
  CHECK_EQ(host.how("12 00 00 00ff"), "good");
  Ended ended;
  host.unit->abort(host.start("00").task, ended.over());
  CHECK_EQ(host.write(0, blocks_of(1, 1)), "06/2a/09");
  CHECK(host.has(0, blocks_of(1, 0)));
  CHECK_EQ(host.data("25"), "0001ffff00000200");
  CHECK_EQ(host.write(0x1ffff, blocks_of(1, 1)), "good");
  shelf.exported(1).size_bytes = 32 << 20;
  REQUIRE(host.unit->view_changed());
  CHECK_EQ(host.data("03 01 0000 ff"), "72062a0900000000");
  CHECK_EQ(host.data("03 00 0000 ff"), tight("70 00 00 00000000 0a 00000000 0000 00 000000"));
}

TEST_CASE("each session is warned once, at a write, each time that space gets low") {
  Shelf shelf;
  Initiator host(shelf);
  for (const bool is_low : {true, false, true}) {
    shelf.exported(1).is_low_on_space = is_low;
    REQUIRE(host.unit->view_changed());
    CHECK_EQ(host.how("00"), "good");
    CHECK_EQ(host.write(0, blocks_of(1, 1)), std::string(is_low ? "06/38/07" : "good"));
    REQUIRE(host.unit->view_changed());
    CHECK_EQ(host.write(0, blocks_of(1, 1)), "good");
  }
}

TEST_CASE("another physical block is told once, and leaves the limits as they are") {
  Shelf shelf;
  Initiator host(shelf);
  const auto exponent = [](Initiator& of) {
    return of.data("9e 10 0000000000000000 00000020").substr(26, 2);
  };
  CHECK_EQ(exponent(host), "03");
  const std::string limits = host.data("12 01 b0 00ff");
  shelf.exported(1).physical_block_bytes = 512;
  REQUIRE(host.unit->view_changed());
  CHECK_EQ(host.how("00"), "06/2a/09");
  REQUIRE(host.unit->view_changed());
  CHECK_EQ(exponent(host), "00");
  CHECK_EQ(host.data("12 01 b0 00ff"), limits);
}

TEST_CASE("a session ends with the host's right, with the device and with the export") {
  Shelf shelf;
  Initiator host(shelf);
  SUBCASE("right") { shelf.exported(1).hosts.erase("iqn.a"); }
  SUBCASE("device") { shelf.exported(1).device = shelf.exported(2).device; }
  SUBCASE("export") { shelf.view.groups["group"].exports.erase(1); }
  SUBCASE("group") { shelf.view.groups.clear(); }
  CHECK_FALSE(host.unit->view_changed());
}

TEST_CASE("a completion may destroy the unit, and then no other runs") {
  for (const uint8_t code : {0x00, 0x08, 0x25}) {
    Shelf shelf;
    Initiator host(shelf);
    int completions = 0;
    for (int i = 0; i < 3; ++i)
      host.unit->execute({.cdb = {code}}, {}, [&](const Reply&) {
        ++completions;
        host.unit.reset();
      });
    shelf.settle();
    CHECK_EQ(completions, 1);
  }
}

TEST_CASE("tasks beyond the bound are turned away") {
  Shelf shelf;
  Initiator host(shelf);
  shelf.memory[1]->hold(true);
  for (int i = 0; i < 1024; ++i) host.start("08 000000 08");
  CHECK_EQ(host.how("08 000000 08"), "full");
  shelf.memory[1]->hold(false);
  shelf.settle();
  CHECK_EQ(host.counts().reads, 1024u);
}

}  // namespace sp::scsi::test
