// Free space is discarded in the background: late, in aligned pieces, and never under a write.
#include <doctest/doctest.h>

#include "crash/store/store_rig.h"

using namespace sp;
using namespace sp::test;

namespace {

constexpr SetId discarding_set{1, 0};
constexpr ObjectId kept_object{8, 0}, deleted_object{9, 0};
constexpr uint64_t stretch_bytes = uint64_t{store::discard_stretch_slots} * 4096;

FakeMedium disk_that_wants_discards() {
  FakeMedium medium = StoreRig::formatted(small_layout(128, 1400));
  medium.traits.wants_discards = true;
  return medium;
}

void fill(StoreRig& rig, ObjectId object, uint16_t blocks, uint64_t& sequence) {
  for (uint16_t first = 0; first < blocks; first += 100) {
    sequence++;
    REQUIRE(rig.write(object, first, 100, Version(1, sequence), sequence).ok());
    rig.store->decide(discarding_set, Version(1, sequence));
  }
}

}  // namespace

TEST_CASE("what a deleted volume leaves is discarded after the delay, in aligned pieces") {
  FakeMedium medium = disk_that_wants_discards();
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  uint64_t sequence = 0;
  fill(rig, kept_object, 100, sequence);
  fill(rig, deleted_object, 900, sequence);
  const uint64_t deleted_at = store::locate(*rig.store, deleted_object, 500).value().device_offset;
  rig.settle();
  medium.discards.clear();

  REQUIRE(rig.remove_volume(deleted_object.volume).ok());
  auto& reactor = rig.machine().reactor;
  const io::Instant removed = reactor.now();
  REQUIRE(reactor.run_until([&] { return !medium.discards.empty(); }));
  CHECK(reactor.now() - removed >= store::discard_delay);
  rig.settle();

  bool is_discarded = false;
  const disk::Layout layout = small_layout(128, 1400);
  for (const auto& [offset, size] : medium.discards) {
    CHECK((offset % stretch_bytes == 0 || offset == layout.data_offset));
    CHECK(((offset + size) % stretch_bytes == 0 || offset + size == layout.index_offset));
    is_discarded = is_discarded || (offset <= deleted_at && deleted_at < offset + size);
  }
  CHECK(is_discarded);
  for (uint16_t block = 0; block < 100; block++)
    CHECK(rig.read(kept_object, block).holds(1, block));
  const store::Stats stats = rig.store->stats();
  CHECK(stats.blocks_used + stats.blocks_free == stats.blocks_total);
}

TEST_CASE("on request free space is discarded without the delay, and nothing else is") {
  FakeMedium medium = disk_that_wants_discards();
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  uint64_t sequence = 0;
  fill(rig, kept_object, 100, sequence);
  rig.settle();
  medium.discards.clear();
  auto& reactor = rig.machine().reactor;
  const io::Instant asked = reactor.now();
  REQUIRE(rig.store->discard_free_space());
  REQUIRE(reactor.run_until([&] { return !medium.discards.empty(); }));
  CHECK(reactor.now() - asked < std::chrono::seconds(1));
  REQUIRE(rig.store->discard_free_space());  // beside the one that is under way
  rig.settle();
  for (uint16_t block = 0; block < 100; block++)
    CHECK(rig.read(kept_object, block).holds(1, block));
  const store::Stats stats = rig.store->stats();
  CHECK(stats.blocks_used + stats.blocks_free == stats.blocks_total);
}

TEST_CASE("a write that needs slots whose discard is under way waits for it") {
  FakeMedium medium = disk_that_wants_discards();
  medium.hold_discards = true;
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  rig.settle();
  REQUIRE(medium.held_discards.size() == 1);
  REQUIRE(medium.discards[0].second > 100 * 4096);  // more than the writes below leave free

  uint64_t sequence = 0;
  fill(rig, kept_object, 1000, sequence);
  size_t written = 0;
  const Buffer data = block_of(77, 100);
  for (uint16_t first = 0; first < 300; first += 100)
    rig.store->prepare(StoreRig::record(store::WriteKind::data, deleted_object, first, 100,
                                        Version(1, ++sequence)),
                       crcs_of(data), data, 0,
                       [&written](const Status& status) { written += status.ok() ? 1 : 0; });
  rig.settle();
  CHECK(written < 3);
  medium.held_discards.front()();
  rig.settle();
  REQUIRE(written == 3);
  rig.store->decide(discarding_set, Version(1, sequence));
  for (uint16_t block = 0; block < 300; block++)
    REQUIRE(rig.read(deleted_object, block).holds(77, block % 100));
}

TEST_CASE("a file gets no discards, so that it keeps its room") {
  FakeMedium medium = StoreRig::formatted(small_layout(128, 1400));
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  rig.settle();
  CHECK(medium.discards.empty());
}
