// Reservations as SCSI hosts say and hear them; tests/unit/access/target has the rules.
#include "unit/access/scsi/initiator.h"

namespace sp::scsi::test {

enum Out : uint8_t { enrol, take, give_up, clear, preempt, preempt_and_abort, enrol_anyway };

TEST_CASE("each type of reservation lets those read and write that SPC-4 names") {
  struct Case {
    int type;
    bool registrant_reads, registrant_writes, stranger_reads;
  };
  for (const Case& each :
       {Case{1, true, false, true}, Case{3, false, false, false}, Case{5, true, true, true},
        Case{6, true, true, false}, Case{7, true, true, true}, Case{8, true, true, false}}) {
    CAPTURE(each.type);
    Shelf shelf;
    shelf.exported(1).open = true;
    Initiator holder(shelf), registrant(shelf, "iqn.b"), stranger(shelf, "iqn.c");
    CHECK_EQ(holder.reserve(enrol, 0, 0, 0xa1), "good");
    CHECK_EQ(registrant.reserve(enrol_anyway, 0, 99, 0xb2), "good");
    CHECK_EQ(holder.reserve(take, each.type, 0xa1), "good");
    CHECK_EQ(stranger.data("5e 01 0000000000 00ff"),
             tight(fmt::format("00000002 00000010 {:016x} 0000000000 {:02x} 0000",
                               each.type < 7 ? 0xa1 : 0, each.type)));
    const auto expected = [](bool may) { return std::string(may ? "good" : "conflict"); };
    CHECK_EQ(registrant.how("08 000000 01"), expected(each.registrant_reads));
    CHECK_EQ(registrant.write(0, blocks_of(1, 1)), expected(each.registrant_writes));
    for (const char* reads : {"08 000000 01", "2f", "34", "1a 00 3f 00 ff", "9e12"})
      CHECK_EQ(stranger.how(reads), expected(each.stranger_reads));
    for (const char* writes :
         {"2a", "35", "42", "15", "83", "1b", "9309 0000000000000000 00000008"})
      CHECK_EQ(stranger.how(writes), "conflict");
    for (const char* any : {"00", "12", "25", "9e10", "a0", "a30a", "a30c", "1b 000000 01"})
      CHECK_EQ(stranger.how(any), "good");
  }
}

TEST_CASE("the full status names each registrant's initiator port and target port") {
  Shelf shelf;
  Initiator host(shelf);
  host.reserve(enrol, 0, 0, 0xa1);
  host.reserve(take, 5, 0xa1);
  CHECK_EQ(host.data("5e 00 0000000000 00ff"), tight("00000001 00000008 00000000000000a1"));
  CHECK_EQ(host.data("5e 02 0000000000 00ff"), "000811b1ea010000");
  CHECK_EQ(
      host.data("5e 03 0000000000 00ff"),
      tight("00000001 00000034 00000000000000a1 00000000 01 05 00000000 0007 0000001c 45000018") +
          to_hex(as_bytes("iqn.a,i,0x00023d000001")) + "0000");
}

TEST_CASE("a host that is fenced off loses its tasks, hears why, and writes no more") {
  Shelf shelf;
  Initiator victim(shelf), victor(shelf, "iqn.b");
  victim.reserve(enrol, 0, 0, 1);
  victor.reserve(enrol, 0, 0, 2);
  victim.reserve(take, 5, 1);
  shelf.memory[1]->hold(true);
  const Told& open = victim.run(block_cdb("8a00", 0, 8), blocks_of(8, 1));
  CHECK_EQ(victor.reserve(preempt_and_abort, 5, 2, 1), "open");
  CHECK_EQ(open.how(), "aborted");
  CHECK_EQ(victim.cleared, 1);
  shelf.memory[1]->hold(false);
  CHECK_EQ(victim.how("00"), "06/2a/05");
  CHECK_EQ(victim.how("00"), "06/2f/00");
  CHECK_EQ(victor.all.back().how(), "good");
  CHECK_EQ(victim.write(0, blocks_of(1, 2)), "conflict");
}

TEST_CASE("registrants hear of a release and of a clear; wrong requests change nothing") {
  Shelf shelf;
  Initiator one(shelf), other(shelf, "iqn.b");
  one.reserve(enrol, 0, 0, 1);
  other.reserve(enrol, 0, 0, 2);
  for (const int type : {0, 2, 4, 9, 0x11}) CHECK_EQ(one.reserve(take, type, 1), "05/24/00");
  CHECK_EQ(one.reserve(take, 6, 2), "conflict");
  CHECK_EQ(one.reserve(take, 6, 1), "good");
  CHECK_EQ(one.reserve(give_up, 5, 1), "05/26/04");
  CHECK_EQ(other.reserve(preempt, 6, 2, 0), "05/26/00");
  CHECK_EQ(one.how("5f 03 00 0000 00000008", of_hex("0000000000000001")), "05/1a/00");
  CHECK_EQ(one.reserve(give_up, 6, 1), "good");
  CHECK_EQ(other.how("00"), "06/2a/04");
  CHECK_EQ(other.reserve(clear, 0, 2), "good");
  CHECK_EQ(one.how("00"), "06/2a/03");
  CHECK_EQ(one.data("5e 00 0000000000 00ff"), "0000000300000000");
}

TEST_CASE("RESERVE keeps others out until it is released or its session ends") {
  Shelf shelf;
  Initiator one(shelf), other(shelf, "iqn.b");
  CHECK_EQ(one.how("16"), "good");
  CHECK_EQ(other.how("17"), "good");
  for (const char* cdb : {"00", "16", "56", "08 000000 01", "5e"})
    CHECK_EQ(other.how(cdb), "conflict");
  CHECK_EQ(one.how("17"), "good");
  CHECK_EQ(other.how("56"), "good");
  CHECK_EQ(one.write(0, blocks_of(1, 1)), "conflict");
  other.unit.reset();
  CHECK_EQ(one.write(0, blocks_of(1, 1)), "good");
}

}  // namespace sp::scsi::test
