// EXTENDED COPY.
#include "unit/access/scsi/copy_list.h"

namespace sp::scsi::test {
namespace {

constexpr const char* status_of_copy = "84 00 09 00000000000000 000000ff";

}  // namespace

TEST_CASE("a copy of several steps onto its own source arrives whole, either way") {
  for (const uint64_t to : {0, 999, 1000, 1001, 1008, 6000, 20000}) {
    CAPTURE(to);
    Shelf shelf;
    Initiator host(shelf);
    for (uint64_t at = 0; at < 10000; at += 2000) host.write(1000 + at, numbered(at, 2000));
    CHECK_EQ(copy(host, {{1, 1, 1000, to, 10000}}), "good");
    for (uint64_t at = 0; at < 10000; at += 2000) CHECK(host.has(to + at, numbered(at, 2000)));
    CHECK_EQ(host.data(status_of_copy), tight("00000008 01 0001 00 004e2000"));
    CHECK_EQ(host.how(status_of_copy), "05/24/00");
  }
}

TEST_CASE("segments follow each other, from volumes that are served here or elsewhere") {
  Shelf shelf;
  Initiator host(shelf), second(shelf, "iqn.a", 2);
  shelf.elsewhere->write(512, numbered(0, 20), [](const target::Outcome&) {});
  CHECK_EQ(copy(host, {{3, 2, 1, 50, 20}, {1, 1, 0, 0, 0}, {2, 1, 55, 7, 10}}), "good");
  CHECK(second.has(50, numbered(0, 20)));
  CHECK(host.has(7, numbered(5, 10)));
  CHECK_EQ(copy(host, {{3, 1, 800, 0, 64}}), "good");
  CHECK_EQ(host.data(block_cdb("9e12", 0, 24)).substr(40, 2), "01");
}

TEST_CASE("a copy reaches nothing that the host itself could not") {
  Shelf shelf;
  Initiator host(shelf), holder(shelf, "iqn.b", 2);
  host.write(0, blocks_of(8, 1));
  const Piece harmless{1, 1, 0, 100, 8};
  CHECK_EQ(copy(host, {harmless, {4, 1, 0, 0, 8}}), "0a/0d/02");
  CHECK_EQ(copy(host, {harmless, {1, 4, 0, 0, 8}}), "0a/0d/02");
  CHECK_EQ(copy(host, {harmless, {5, 1, 0, 0, 8}}), "0a/0d/02");
  CHECK_EQ(copy(host, {harmless, {1, 6, 0, 0, 8}}), "0a/08/04");
  CHECK_EQ(copy(host, {harmless, {1, 1, 0, 65530, 8}}), "0a/00/00");
  CHECK_EQ(copy(host, {harmless, {1, 1, uint64_t{1} << 55, 8, 8}}), "0a/00/00");
  CHECK_EQ(copy(host, {harmless, {1, 1, 0, 0, 32769}}), "05/26/00");
  shelf.exported(2).read_only = true;
  CHECK_EQ(copy(host, {harmless, {1, 2, 0, 0, 8}}), "07/27/00");
  CHECK(host.has(100, blocks_of(8, 0)));
  shelf.exported(2).read_only = false;
  CHECK_EQ(holder.how("16"), "good");
  CHECK_EQ(copy(host, {{2, 1, 0, 0, 8}}), "0a/0d/01");
  CHECK_EQ(copy(host, {{1, 2, 0, 0, 8}}), "0a/0d/01");
  CHECK_EQ(host.data(status_of_copy), tight("00000008 02 0000 00 00000000"));
  CHECK(host.has(0, blocks_of(8, 1)));
  CHECK(holder.has(0, blocks_of(8, 0)));
}

TEST_CASE("a copy that is ended while it reads another volume writes nothing") {
  for (const VolumeId source : {2, 3}) {
    for (const std::string by : {"abort", "abort all", "reset", "logout", "right", "owner"}) {
      CAPTURE(source);
      CAPTURE(by);
      Shelf shelf;
      Initiator host(shelf), other(shelf, "iqn.b");
      host.write(0, blocks_of(8, 1));
      shelf.memory[source]->hold(true);
      const Told& told = start_copy(host, {{source, 1, 0, 0, 8}});
      CHECK_EQ(host.data(status_of_copy), tight("00000008 00 0000 00 00000000"));
      Ended ended;
      if (by == "abort") host.unit->abort(told.task, ended.over());
      if (by == "abort all") host.unit->abort_all(ended.over());
      if (by == "reset") other.unit->reset(ended.over());
      if (by == "logout") host.unit.reset();
      if (by == "right") shelf.exported(source).hosts.clear();
      if (by == "right") REQUIRE(host.unit->view_changed());
      if (by == "owner") shelf.memory[source]->fail_all(Code::closed);
      shelf.settle();
      CHECK_EQ(ended.away.has_value(), by.starts_with("abort") || by == "reset");
      shelf.memory[source]->hold(false);
      shelf.settle();
      const bool fails = by == "right" || by == "owner";
      CHECK_EQ(told.how(), fails ? "0a/0d/02" : by == "reset" ? "aborted" : "open");
      other.run("00");
      CHECK(other.has(0, blocks_of(8, 1)));
    }
  }
}

TEST_CASE("a copy whose read takes long does not overwrite what another path has written") {
  Shelf shelf;
  Initiator host(shelf), other_path(shelf, "iqn.b");
  shelf.memory[2]->hold(true);
  const Told& told = start_copy(host, {{2, 1, 0, 0, 8}});
  shelf.world.run_for(std::chrono::seconds(15));
  other_path.write(0, blocks_of(8, 1));
  shelf.memory[2]->hold(false);
  shelf.settle();
  CHECK_EQ(told.how(), "0a/0d/02");
  CHECK(other_path.has(0, blocks_of(8, 1)));
}

TEST_CASE("a slow copy goes on if it has begun to overwrite its own source") {
  Shelf shelf;
  Initiator host(shelf);
  host.write(0, blocks_of(8, 1));
  shelf.memory[2]->hold(true);
  const Told& told = start_copy(host, {{1, 1, 0, 4, 8}, {2, 1, 0, 64, 8}});
  shelf.world.run_for(std::chrono::seconds(15));
  shelf.memory[2]->hold(false);
  shelf.settle();
  CHECK_EQ(told.how(), "good");
  CHECK(host.has(4, blocks_of(8, 1)));
}

TEST_CASE("the abort of a copy waits for its write to another volume, and no step follows") {
  Shelf shelf;
  Initiator host(shelf), second(shelf, "iqn.a", 2);
  host.how(block_cdb("9300", 0, 8192), blocks_of(1, 1));
  shelf.memory[2]->hold(true);
  Ended ended;
  host.unit->abort(start_copy(host, {{1, 2, 0, 0, 8192}}).task, ended.over());
  shelf.settle();
  CHECK_FALSE(ended.away.has_value());
  shelf.memory[2]->hold(false);
  shelf.settle();
  CHECK(ended.away == false);
  CHECK(second.has(8184, blocks_of(8, 0)));
}

}  // namespace sp::scsi::test
