// A disk of format 1.2 is raised to 1.3 while it is written to, and loses power at each I/O of
// that.
#include <doctest/doctest.h>

#include "crash/fates.h"
#include "crash/store/store_rig.h"

using namespace sp;
using namespace sp::test;

namespace {

constexpr SetId raised_set{1, 0};
constexpr ObjectId raised_object{9, 4};
constexpr uint16_t blocks_before = 6, blocks_beside = 4;

Result<disk::Superblock> superblock_at(const FakeMedium& medium, bool last) {
  const Bytes all = medium.bytes;
  return disk::decode_superblock(last ? all.last(4096) : all.first(4096));
}

// The version is also the stamp of the content.
bool write_decided(StoreRig& rig, uint16_t block, uint64_t version) {
  if (!rig.write(raised_object, block, 1, Version(1, version), version).ok()) return false;
  rig.store->decide(raised_set, Version(1, version));
  return true;
}

// With table pages at home, a saved index, and overwrites that only the log knows of.
FakeMedium used_disk_of_format_2() {
  FakeMedium medium = StoreRig::formatted(with_caps(small_layout(128, 600, chunks_with_bits)), 2);
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  for (uint16_t block = 0; block < blocks_before; block++)
    REQUIRE(write_decided(rig, block, 1 + block));
  REQUIRE(rig.checkpoint().ok());
  REQUIRE(rig.save_index().ok());
  for (uint16_t block = 0; block < blocks_before; block++)
    REQUIRE(write_decided(rig, block, 11 + block));
  rig.settle();
  medium.settle();
  return medium;
}

// Blocks below `acknowledged` were written again beside the raising; that one itself may have been.
void check_after_raising(FakeMedium medium, uint16_t acknowledged) {
  StoreRig rig(medium);
  const Status opened = rig.open();
  INFO((opened.ok() ? "" : opened.error().message()));
  REQUIRE(opened.ok());
  rig.store->decide(raised_set, Version(1, 99));
  for (uint16_t block = 0; block < blocks_before; block++) {
    const auto read = rig.read(raised_object, block);
    CHECK(((block <= acknowledged && read.holds(21 + block)) ||
           (block >= acknowledged && read.holds(11 + block))));
  }
  // Whichever copy is lost from here on, the other one has to name the format that is written.
  if (rig.store->format_minor() == 3) {
    CHECK(superblock_at(medium, false).value().minor == 3);
    CHECK(superblock_at(medium, true).value().minor == 3);
  }
  rig.store->raise_format();
  rig.settle();
  CHECK(rig.store->format_minor() == 3);
}

void crash_raising_everywhere(const FakeMedium& before) {
  io::SeededRandom random(1);
  for (uint64_t stop = 0;; stop++) {
    CAPTURE(stop);
    FakeMedium medium = before;
    uint16_t acknowledged = 0;
    {
      StoreRig rig(medium);
      REQUIRE(rig.open().ok());
      medium.stop_at = medium.operations + stop;
      for (; acknowledged < blocks_beside; acknowledged++) {
        if (acknowledged == 1) rig.store->raise_format();
        if (!write_decided(rig, acknowledged, 21 + acknowledged)) break;
      }
      if (acknowledged == blocks_beside && rig.checkpoint().ok()) rig.settle();
      if (!medium.stopped()) {
        CHECK(rig.store->format_minor() == 3);
        return;
      }
    }
    Fates<FakeMedium> ways(medium.unflushed.size(), 16, random);
    for (size_t way = 0; way < ways.count(); way++) {
      CAPTURE(way);
      check_after_raising(ways.medium_after(medium, way), acknowledged);
    }
  }
}

}  // namespace

TEST_CASE("a disk that loses power while its format is raised has what was acknowledged") {
  FakeMedium medium = used_disk_of_format_2();
  SUBCASE("with both superblocks") {}
  SUBCASE("without the first superblock") { medium.bytes[100] ^= std::byte{1}; }
  SUBCASE("without the last superblock") {
    medium.bytes[medium.bytes.size() - 100] ^= std::byte{1};
  }
  crash_raising_everywhere(medium);
}

TEST_CASE("a disk keeps its format until it is raised, and an older program refuses it then") {
  FakeMedium medium = used_disk_of_format_2();
  const auto opens_with_older_program = [&medium] {
    StoreRig rig(medium);
    rig.options.disk_minor_newest = 2;
    return rig.open().ok();
  };
  CHECK(opens_with_older_program());
  {
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    rig.store->raise_format();
    rig.settle();
  }
  CHECK_FALSE(opens_with_older_program());
}

TEST_CASE("a disk of format 1.1 is not raised") {
  FakeMedium medium = StoreRig::formatted(with_caps(small_layout()), 1);
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  rig.store->raise_format();
  rig.settle();
  CHECK(superblock_at(medium, false).value().minor == 1);
}
