// The last round before a crash: damage in it is told from a torn write as soon as anything of a
// later round is on the device, and not before. These tests draw the exact border.
#include <doctest/doctest.h>

#include "crash/store/store_rig.h"
#include "storage/store/bounds.h"
#include "storage/store/check.h"

using namespace sp;
using namespace sp::test;

namespace {

constexpr SetId the_set{1, 0};
constexpr ObjectId the_object{9, 4};
constexpr uint64_t the_stamp = 50;
const Version the_version(1, 50);
constexpr uint16_t first_block = 20, block_count = 2;

uint64_t offset_of_content(const FakeMedium& medium, uint64_t stamp, size_t block) {
  const Buffer content = block_of(stamp, block + 1);
  for (uint64_t at = small_layout().data_offset; at + 4096 <= medium.bytes.size(); at += 4096)
    if (std::memcmp(medium.bytes.data() + at, content.data() + block * 4096, 4096) == 0) return at;
  FAIL("the block is not on the device");
  return 0;
}

// A disk whose last acknowledged write is one of two blocks, cut off `stop` device operations after
// the acknowledgement.
struct Scene {
  FakeMedium medium{0};
  uint64_t data[block_count] = {};
  PageSeen page;
  bool stopped = false;
};
Scene scene_at(uint64_t stop, bool decided) {
  Scene scene;
  scene.medium = StoreRig::formatted(small_layout());
  StoreRig rig(scene.medium);
  REQUIRE(rig.open().ok());
  REQUIRE(rig.write(the_object, 1, 1, Version(1, 1), 1).ok());
  rig.store->decide(the_set, Version(1, 1));
  rig.settle();
  REQUIRE(rig.write(the_object, first_block, block_count, the_version, the_stamp).ok());
  if (decided) rig.store->decide(the_set, the_version);
  REQUIRE(scene.medium.unflushed.empty());
  for (size_t i = 0; i < block_count; i++)
    scene.data[i] = offset_of_content(scene.medium, the_stamp, i);
  scene.page = newest_page(scene.medium);
  scene.medium.stop_at = scene.medium.operations + stop;
  rig.settle();
  scene.stopped = scene.medium.stopped();
  return scene;
}

enum class Outcome { there, damaged_block, damaged_disk, gone };

Outcome outcome_of(FakeMedium& medium) {
  StoreRig rig(medium);
  const Status opened = rig.open();
  if (!opened.ok()) {
    CHECK(opened.error().code() == Code::damaged);
    return Outcome::damaged_disk;
  }
  CHECK(rig.read(the_object, 1).holds(1));
  rig.store->decide(the_set, the_version);
  Outcome outcome = Outcome::there;
  for (uint16_t i = 0; i < block_count; i++) {
    const auto read = rig.read(the_object, static_cast<uint16_t>(first_block + i));
    if (!read.status.ok()) {
      CHECK(read.status.error().code() == Code::damaged);
      outcome = Outcome::damaged_block;
    } else if (!read.holds(the_stamp, i)) {
      CHECK(read.zero());
      return Outcome::gone;
    }
  }
  return outcome;
}

// Whether the header of a page behind the last round's reached the device, whatever else did.
bool later_page_begun(const FakeMedium& medium, const PageSeen& page) {
  const auto header = load<store::LogPageHeader>(Bytes(medium.bytes).subspan(page.offset + 4096));
  return header.magic == store::log_page_magic && header.lsn == page.header.lsn + 1;
}

// Each subset of the unflushed writes, then the first sector of the first of them alone.
FakeMedium after_fate(const FakeMedium& at_crash, uint64_t fate) {
  FakeMedium medium = at_crash;
  const size_t count = medium.unflushed.size();
  for (size_t i = 0; i < count; i++)
    if ((fate >> i & 1) != 0)
      medium.apply(at_crash.unflushed[i], 0, medium.unflushed[i].bytes.size());
  if (fate >> count != 0 && count > 0) medium.apply(at_crash.unflushed[0], 0, 512);
  medium.unflushed.clear();
  medium.stop_at = ~uint64_t{0};
  return medium;
}

}  // namespace

TEST_CASE("damage in the last acknowledged round passes for a torn write only before its proof") {
  size_t gone = 0, found = 0;
  for (const bool decided : {false, true}) {
    for (uint64_t stop = 0;; stop++) {
      const Scene scene = scene_at(stop, decided);
      const uint64_t fates = (uint64_t{1} << scene.medium.unflushed.size()) + 1;
      for (uint64_t fate = 0; fate < fates; fate++) {
        const FakeMedium crashed = after_fate(scene.medium, fate);
        const bool begun = later_page_begun(crashed, scene.page);
        FakeMedium whole = crashed;
        CHECK(outcome_of(whole) == Outcome::there);
        const uint64_t page = scene.page.offset;
        const uint64_t places[] = {
            scene.data[0] + 700, scene.data[1] + 4095, page + 4, page + 25, page + 73, page + 100};
        for (const uint64_t place : places) {
          FakeMedium rotten = crashed;
          rotten.bytes[place] ^= std::byte{4};
          CAPTURE(stop);
          CAPTURE(fate);
          CAPTURE(place);
          const Outcome outcome = outcome_of(rotten);
          if (!begun)
            CHECK(outcome == Outcome::gone);  // undecidable: the window that the manual names
          else
            CHECK(outcome == (place < small_layout().table_offset ? Outcome::damaged_disk
                                                                  : Outcome::damaged_block));
          (begun ? found : gone)++;
        }
      }
      if (!scene.stopped) break;
    }
  }
  CHECK(gone > 0);
  CHECK(found > gone);
}

TEST_CASE("a proof that has rotted itself still proves the round before it") {
  const Scene scene = scene_at(1000, false);
  for (const uint64_t place : {48u, 55u, 64u, 70u, 73u, 90u, 4000u}) {
    FakeMedium medium = scene.medium;
    medium.settle();
    medium.stop_at = ~uint64_t{0};
    REQUIRE(later_page_begun(medium, scene.page));
    medium.bytes[scene.page.offset + 4096 + place] ^= std::byte{1};
    medium.bytes[scene.data[0] + 9] ^= std::byte{1};
    CAPTURE(place);
    CHECK(outcome_of(medium) == Outcome::damaged_block);
  }
}

TEST_CASE("a round is proven soon after its acknowledgement, and the store knows when") {
  FakeMedium medium = StoreRig::formatted(small_layout());
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  rig.settle();
  REQUIRE(rig.write(the_object, first_block, 2, the_version, the_stamp).ok());
  rig.store->decide(the_set, the_version);
  const auto acknowledged = rig.machine().reactor.now();
  const auto proven = [&](uint16_t block) {
    return store::locate(*rig.store, the_object, block).value().proven;
  };
  CHECK_FALSE(proven(first_block));
  CHECK_FALSE(proven(first_block + 1));
  REQUIRE(rig.machine().reactor.run_until([&] { return proven(first_block); }));
  CHECK(proven(first_block + 1));
  CHECK(rig.machine().reactor.now() - acknowledged <= store::lazy_delay);
  // Under load the next round is the proof.
  REQUIRE(rig.write(the_object, 30, 1, Version(1, 51), 51).ok());
  rig.store->decide(the_set, Version(1, 51));
  CHECK_FALSE(proven(30));
  CHECK(proven(first_block));
  REQUIRE(rig.write(the_object, 31, 1, Version(1, 52), 52).ok());
  CHECK(proven(30));
}

// The disk could not be opened (sp-sim seed 110002270).
TEST_CASE("a last round that did not reach a sector which cannot be read is void") {
  Scene scene = scene_at(0, false);
  FakeMedium medium = after_fate(scene.medium, 0);
  medium.unreadable_from = scene.data[1] + 512;
  medium.unreadable_to = scene.data[1] + 1024;
  CHECK(outcome_of(medium) == Outcome::gone);
}

TEST_CASE("a device that reads nothing any more loses no round") {
  size_t refused = 0;
  for (int steps = 0; steps < 40; ++steps) {
    CAPTURE(steps);
    Scene scene = scene_at(0, false);
    FakeMedium medium = after_fate(scene.medium, 0);
    {
      StoreRig rig(medium);
      std::optional<Status> outcome;
      store::Store::open(rig.machine().host, rig.new_disk(), {},
                         [&](Result<std::unique_ptr<store::Store>> opened) {
                           outcome = opened.ok() ? Status{} : Status(opened.error());
                         });
      for (int i = 0; i < steps && !outcome; ++i) rig.machine().reactor.step();
      medium.unreadable_to = medium.bytes.size();  // dead from here on
      while (!outcome && rig.machine().reactor.step()) {
      }
      REQUIRE(outcome.has_value());
      refused += outcome->ok() ? 0 : 1;
      medium.unreadable_to = 0;
    }
    CHECK(outcome_of(medium) == Outcome::there);
  }
  CHECK(refused > 5);
}

TEST_CASE("the offline check says that a last round does not count") {
  Scene scene = scene_at(0, false);
  FakeMedium medium = after_fate(scene.medium, 0);
  medium.bytes[scene.data[0]] ^= std::byte{1};
  StoreRig rig(medium);
  store::Report report;
  REQUIRE(rig.check(report).ok());
  REQUIRE(report.findings.size() == 1);
  CHECK(report.findings[0].place == "log page " + std::to_string(scene.page.header.lsn));
  CHECK(report.findings[0].severity == store::Severity::note);
}

// An unreadable sector anywhere in log or tables kept the disk from being opened.
TEST_CASE("a page that cannot be read keeps a disk from opening only where it is needed") {
  Scene scene = scene_at(0, true);
  scene.medium.settle();
  scene.medium.stop_at = ~uint64_t{0};
  {
    StoreRig rig(scene.medium);
    REQUIRE(rig.open().ok());
    REQUIRE(rig.checkpoint().ok());
    REQUIRE(rig.write(the_object, 40, 1, Version(1, 60), 60).ok());
    rig.store->decide(the_set, Version(1, 60));
    rig.settle();
  }
  const disk::Layout layout = small_layout();
  size_t opened = 0, refused = 0;
  for (uint64_t at = 0; at < layout.data_offset; at += 4096) {
    CAPTURE(at);
    FakeMedium medium = scene.medium;
    medium.unreadable_from = at + 512;
    medium.unreadable_to = at + 1024;
    FakeMedium rotten = scene.medium;  // a page that is damaged is treated alike
    std::fill_n(rotten.bytes.begin() + static_cast<ptrdiff_t>(at), 4096, std::byte{0});
    StoreRig rig(medium), other(rotten);
    const Status status = rig.open();
    CHECK_EQ(status.ok(), other.open().ok());
    (status.ok() ? opened : refused)++;
    if (!status.ok()) {
      CHECK(status.error().code() == Code::damaged);
      continue;
    }
    CHECK(rig.read(the_object, 1).holds(1));
    CHECK(rig.read(the_object, first_block).holds(the_stamp));
  }
  CHECK(opened > layout.log_bytes / 4096 - 20);
  CHECK(refused > 0);
  FakeMedium last = scene.medium;
  last.unreadable_from = layout.device_bytes - 4096;
  last.unreadable_to = layout.device_bytes;
  StoreRig rig(last);
  CHECK(rig.open().ok());
}
