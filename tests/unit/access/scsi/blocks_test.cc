// Commands that name blocks.
#include "unit/access/scsi/initiator.h"

namespace sp::scsi::test {

TEST_CASE("each length of READ and WRITE means the same blocks") {
  Shelf shelf;
  Initiator host(shelf);
  const char* const writes[] = {"0a 000103 02",
                                "2a 08 00000103 00 0002",
                                "aa 00 00000103 00000002",
                                "8a 00 0000000000000103 00000002",
                                "2e 02 00000103 00 0002",
                                "ae 00 00000103 00000002",
                                "8e 02 0000000000000103 00000002"};
  uint64_t round = 0;
  for (const std::string write : writes) {
    CAPTURE(write);
    const Buffer data = numbered(round += 2, 2);
    CHECK_EQ(host.how(write, data), "good");
    for (const char* read : {"08 000103 02", "28 18 00000103 00 0002", "a8 00 00000103 00000002"})
      CHECK(same(host.run(read).reply->data, data));
    CHECK(host.has(0x102, blocks_of(1, 0)));
    CHECK(host.has(0x105, blocks_of(1, 0)));
  }
  CHECK_EQ(host.run("08 000000 00").reply->wanted_bytes, 256u * 512);
  CHECK_EQ(host.data("28 00 00000000 00 0000"), "");
  CHECK_EQ(host.counts().writes, 7u);
  CHECK_EQ(host.counts().bytes_written, 7u * 1024);
  CHECK_EQ(host.counts().reads, 36u);
}

TEST_CASE("blocks beyond the end are refused, also where their bytes would wrap round") {
  Shelf shelf;
  Initiator host(shelf);
  for (const char* start : {"8800", "8a00", "8b00", "8e00", "8f00", "9000", "9100", "9300"})
    for (const uint64_t first : {uint64_t{65536}, uint64_t{1} << 55, UINT64_MAX})
      CHECK_EQ(host.how(block_cdb(start, first, 1), blocks_of(1, 1)), "05/21/00");
  CHECK(host.has(0, blocks_of(1, 0)));
  CHECK_EQ(host.write(65535, blocks_of(1, 1)), "good");
  CHECK_EQ(host.write(0, blocks_of(2049, 1)), "05/24/00");
  CHECK_EQ(host.how(block_cdb("8800", 0, 2049)), "05/24/00");
  CHECK_EQ(host.how(block_cdb("8820", 0, 1)), "05/24/00");
}

TEST_CASE("of a write that brings too little, whole blocks are written and half ones are not") {
  Shelf shelf;
  Initiator host(shelf);
  const Told& told = host.run(block_cdb("8a00", 0, 2), blocks_of(1, 7));
  CHECK_EQ(told.how(), "good");
  CHECK_EQ(told.reply->wanted_bytes, 1024u);
  CHECK(host.has(0, blocks_of(1, 7)));
  CHECK(host.has(1, blocks_of(1, 0)));
  CHECK_EQ(host.how(block_cdb("8a00", 0, 1), of_hex("0102")), "05/0e/03");
  CHECK_EQ(host.how(block_cdb("8a00", 1, 1), blocks_of(2, 9)), "good");
  CHECK(host.has(0, blocks_of(1, 7)));
  CHECK(host.has(2, blocks_of(1, 0)));
}

TEST_CASE(
    "of two that compare and write at once one wins, and the other is told where it differs") {
  Shelf shelf;
  Initiator one(shelf), other(shelf, "iqn.b");
  const auto take = [](int mark) {
    Buffer both = blocks_of(2, 0);
    both.mutable_bytes()[512 + 300] = std::byte(mark);
    return both;
  };
  const Told& first = one.start(block_cdb("8900", 9, 1), take(1));
  const Told& second = other.run(block_cdb("8900", 9, 1), take(2));
  CHECK_EQ(first.how(), "good");
  CHECK_EQ(second.sense(), tight("f0 00 0e 0000012c 0a 00000000 1d00 00 000000"));
  CHECK(one.has(9, Buffer::copy_of(take(1).bytes().last(512))));
  CHECK_EQ(one.how(block_cdb("8900", 20, 1), blocks_of(4, 0)), "05/24/00");
  CHECK_EQ(one.how(block_cdb("8900", 20, 2), blocks_of(2, 0)), "05/24/00");
}

TEST_CASE("VERIFY compares all blocks, or one with each, and finds what cannot be read") {
  Shelf shelf;
  Initiator host(shelf);
  host.write(0, blocks_of(3, 0x0f));
  CHECK_EQ(host.how(block_cdb("8f02", 0, 3), blocks_of(3, 0x0f)), "good");
  CHECK_EQ(host.how(block_cdb("8f06", 0, 3), blocks_of(1, 0x0f)), "good");
  CHECK_EQ(host.how(block_cdb("8f06", 0, 4), blocks_of(1, 0x0f)), "0e/1d/00");
  CHECK_EQ(host.how(block_cdb("8b00", 2, 1), blocks_of(1, 0x30)), "good");
  CHECK(host.has(2, blocks_of(1, 0x3f)));
  CHECK_EQ(host.run(block_cdb("8f02", 0, 3), blocks_of(3, 0x0f)).sense().substr(6, 8), "00000400");
  shelf.memory[1]->fail_range(4096, 4096, Code::damaged);
  CHECK_EQ(host.how(block_cdb("8f00", 0, 8)), "good");
  CHECK_EQ(host.how(block_cdb("8f00", 0, 9)), "03/11/00");
}

TEST_CASE("WRITE SAME writes its block and no further; zeros give the room back") {
  Shelf shelf;
  Initiator host(shelf);
  CHECK_EQ(host.how(block_cdb("9300", 3, 5000), blocks_of(1, 7)), "good");
  CHECK(host.has(0, blocks_of(3, 0)));
  for (const uint64_t first : {3, 2003, 3003}) CHECK(host.has(first, blocks_of(2000, 7)));
  CHECK(host.has(5003, blocks_of(8, 0)));
  CHECK_EQ(host.how(block_cdb("9309", 8, 17)), "good");
  CHECK_EQ(host.how("41 00 00000040 00 0004", blocks_of(1, 0)), "good");
  CHECK_EQ(host.how("41 08 00000044 00 0004", blocks_of(1, 5)), "good");
  CHECK(host.has(8, blocks_of(17, 0)));
  CHECK(host.has(25, blocks_of(1, 7)));
  CHECK_EQ(host.data(block_cdb("9e12", 5, 72)),
           tight("00000044 00000000 0000000000000005 00000003 00000000"
                 "0000000000000008 00000010 01000000 0000000000000018 00000028 00000000"
                 "0000000000000040 00000008 01000000"));
  CHECK_EQ(host.data(block_cdb("9e12", 8192, 4096)),
           tight("00000014 00000000 0000000000002000 0000e000 01000000"));
  CHECK_EQ(host.how(block_cdb("9300", 0, 0), blocks_of(1, 0)), "05/24/00");
  CHECK_EQ(host.how(block_cdb("9300", 65536, 0), blocks_of(1, 9)), "05/21/00");
  CHECK_EQ(host.how(block_cdb("9300", 65533, 0), blocks_of(1, 9)), "good");
  CHECK(host.has(65532, blocks_of(1, 0)));
  CHECK(host.has(65533, blocks_of(3, 9)));
  CHECK_EQ(host.how(block_cdb("9300", 0, 32769), blocks_of(1, 0)), "05/24/00");
  CHECK_EQ(host.how(block_cdb("9300", 3, 1)), "05/0e/03");
  CHECK(host.has(3, blocks_of(1, 7)));
}

TEST_CASE("no part of a WRITE SAME lands behind what the host sends later by another path") {
  Shelf shelf;
  Initiator first(shelf), second(shelf);
  first.start(block_cdb("9300", 0, 8192), blocks_of(1, 1));
  CHECK_EQ(second.write(8191, blocks_of(1, 2)), "good");
  CHECK(second.has(8191, blocks_of(1, 2)));
}

TEST_CASE("UNMAP zeroes exactly its ranges, and none of a list with a wrong one") {
  Shelf shelf;
  Initiator host(shelf);
  host.write(0, blocks_of(64, 7));
  const auto list = [](uint64_t second) {
    return of_hex(fmt::format(
        "0026 0020 00000000 {:016x} 00000002 00000000 {:016x} 00000011 00000000", 1, second));
  };
  CHECK_EQ(host.how("42 00 00000000 00 0028", list(65530)), "05/21/00");
  CHECK(host.has(0, blocks_of(64, 7)));
  CHECK_EQ(host.how("42 00 00000000 00 0028", list(15)), "good");
  CHECK(host.has(0, blocks_of(1, 7)));
  CHECK(host.has(1, blocks_of(2, 0)));
  CHECK(host.has(3, blocks_of(12, 7)));
  CHECK(host.has(15, blocks_of(17, 0)));
  CHECK(host.has(32, blocks_of(32, 7)));
  CHECK_EQ(host.how("42 00 00000000 00 0004", of_hex("00000000")), "05/1a/00");
}

TEST_CASE("a host is told why a write failed, and not at all if the volume has gone elsewhere") {
  Shelf shelf;
  Initiator host(shelf);
  shelf.memory[1]->fail_range(1 << 20, 4096, Code::no_space);
  CHECK_EQ(host.how(block_cdb("9300", 0, 8192), blocks_of(1, 1)), "07/27/07");
  shelf.memory[1]->fail_range(3 << 20, 4096, Code::closed);
  CHECK_EQ(host.how(block_cdb("9300", 0, 8192), blocks_of(1, 1)), "away");
  CHECK_EQ(host.how("00"), "away");
}

TEST_CASE("an export that is read-only takes no change, and hosts hear when it becomes so") {
  Shelf shelf;
  Initiator host(shelf);
  shelf.exported(1).read_only = true;
  REQUIRE(host.unit->view_changed());
  CHECK_EQ(host.how("00"), "06/2a/01");
  for (const char* start : {"8a00", "8b00", "8e00", "9300"})
    CHECK_EQ(host.how(block_cdb(start, 0, 1), blocks_of(1, 1)), "07/27/00");
  CHECK_EQ(host.how(block_cdb("8900", 0, 1), blocks_of(2, 0)), "07/27/00");
  CHECK_EQ(host.how("42"), "07/27/00");
  CHECK_EQ(host.data("1a 08 3f 00 04").substr(4, 2), "90");
  CHECK(host.has(0, blocks_of(1, 0)));
}

}  // namespace sp::scsi::test
