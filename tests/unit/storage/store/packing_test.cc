// What packing achieves and costs, and what it leaves alone.
#include <doctest/doctest.h>

#include "crash/store/store_rig.h"
#include "platform/base/probe.h"
#include "storage/store/accounts.h"
#include "storage/store/owned_bits.h"

namespace sp::test {
namespace {

struct AgingDisk {
  static constexpr SetId set{1, 0};
  static constexpr ObjectId object{9, 0};

  explicit AgingDisk(uint64_t slots = 512)
      : medium(StoreRig::formatted(with_caps(small_layout(512, slots, 4)))) {
    REQUIRE(rig->open().ok());
  }

  void write(uint32_t block, uint16_t count = 1) {
    const Version version(1, ++stamp);
    REQUIRE(rig->write({9, block / 1024}, block % 1024, count, version, stamp).ok());
    rig->store->decide(set, version);
  }
  void scatter(uint32_t blocks = 16) {
    for (uint32_t block = blocks; block-- > 0;) write(block);
    rig->settle();
  }
  store::PackStep step(bool forces = false) {
    std::optional<store::PackStep> result;
    rig->store->pack({.begins_forced_pass = forces},
                     [&](store::PackStep ended) { result = ended; });
    REQUIRE(rig->machine().reactor.run_until([&] { return result.has_value(); }));
    return *result;
  }
  // Returns how many blocks it has moved.
  uint64_t pass(bool forces = false) {
    const uint64_t before = rig->store->pack_counts().blocks_moved;
    for (int steps = 0; !step(std::exchange(forces, false)).is_end_of_pass; ++steps)
      REQUIRE(steps < 10000);
    rig->settle();
    REQUIRE(store::accounts_of(*rig->store).difference() == "");
    return rig->store->pack_counts().blocks_moved - before;
  }
  void plan_and_read() {
    step(true);
    step();
  }
  uint64_t offset_of(uint16_t block) const {
    return store::locate(*rig->store, object, block)->device_offset;
  }
  void release_reads() {
    medium.hold_reads = false;
    for (const auto& read : std::exchange(medium.held_reads, {})) read();
    rig->settle();
  }
  size_t commands_to_read(uint16_t count) {
    const Buffer into = Buffer::allocate(size_t{count} * 4096);
    bool is_read = false;
    medium.hold_reads = true;
    rig->store->read_by_sums(object, 0, count, into.mutable_bytes(),
                             [&](const auto& blocks) { is_read = blocks.ok(); });
    const size_t commands = medium.held_reads.size();
    release_reads();
    REQUIRE(is_read);
    return commands;
  }
  void reopen() {
    medium.settle();
    rig.emplace(medium);
    REQUIRE(rig->open().ok());
  }

  FakeMedium medium;
  std::optional<StoreRig> rig{std::in_place, medium};
  uint64_t stamp = 0;
};

TEST_CASE("packing a full and aged disk takes less than two moves for a block, and then ends") {
  constexpr uint32_t blocks = 7680;  // 94 %
  AgingDisk disk(8192);
  io::SeededRandom random(1);
  for (uint32_t block = 0; block < blocks; block += 256) disk.write(block, 256);
  for (uint32_t i = 0; i < 2 * blocks; ++i) disk.write(static_cast<uint32_t>(random.below(blocks)));
  REQUIRE(runs_per_mib(*disk.rig->store) > 200);
  CHECK(disk.pass(true) < 2 * blocks);
  CHECK(runs_per_mib(*disk.rig->store) == 1);
  CHECK(disk.commands_to_read(256) <= 4);
  CHECK(disk.pass(true) == 0);
  disk.write(0, 128);
  CHECK(disk.commands_to_read(128) <= 2);
}

TEST_CASE("packing waits one pass after a write, unless a large read finds the chunk scattered") {
  AgingDisk disk;
  disk.scatter(32);
  CHECK(disk.pass() == 0);
  CHECK(disk.pass() == 32);
  disk.scatter(32);
  disk.commands_to_read(32);
  CHECK(disk.pass() == 32);
}

TEST_CASE("a log of small appends is read with few commands before any packing") {
  AgingDisk disk(8192);
  for (uint32_t block = 0; block < 256; ++block) disk.write(block);
  CHECK(disk.commands_to_read(256) <= 4);
}

TEST_CASE("a bad sector in a gap fails no read, and is read only once") {
  AgingDisk disk;
  disk.write(0, 32);
  disk.medium.unreadable_from = disk.offset_of(4);
  disk.medium.unreadable_to = disk.offset_of(5);
  for (uint32_t block = 4; block < 32; block += 4) disk.write(block);
  const size_t joined = disk.commands_to_read(32);
  CHECK(disk.commands_to_read(32) >= joined + 7);
}

TEST_CASE("packing reports a damaged block once, and leaves it damaged") {
  AgingDisk disk;
  disk.scatter();
  disk.medium.bytes[disk.offset_of(3)] ^= std::byte{1};
  disk.step(true);
  CHECK(disk.step().damaged.size() == 1);
  disk.pass();
  CHECK_FALSE(disk.rig->read(disk.object, 3).status.ok());
  disk.step(true);
  CHECK(disk.step().damaged.empty());
}

TEST_CASE("packing keeps the old slots if the drive loses the write of the new ones") {
  AgingDisk disk;
  disk.scatter();
  disk.plan_and_read();
  const auto before = disk.medium.bytes;
  disk.medium.hold_reads = true;
  disk.rig->store->pack({}, [](const store::PackStep& step) { CHECK(step.blocks_written == 16); });
  disk.rig->settle();
  disk.medium.bytes = before;
  disk.release_reads();
  CHECK(disk.rig->read(disk.object, 0).holds(16));
}

TEST_CASE("packing notices that a newer version has got the slot that it has read") {
  AgingDisk disk(256);
  disk.scatter();
  disk.plan_and_read();
  const uint64_t offset = disk.offset_of(3);
  do {
    disk.write(3);
    REQUIRE(disk.stamp < 5000);
  } while (disk.offset_of(3) != offset);
  CHECK(disk.pass() == 15);
  CHECK(disk.rig->read(disk.object, 3).holds(disk.stamp));
}

TEST_CASE("packing follows a split between its read and its write") {
  AgingDisk disk;
  REQUIRE(disk.rig->put_set({disk.set, 1}).ok());
  for (uint32_t block = 16; block-- > 0;) disk.write(1024 + block);
  disk.plan_and_read();
  REQUIRE(disk.rig->blocking([&](auto done) {
                    disk.rig->store->split_set(disk.set, {1, 2}, done);
                  })
              .ok());
  CHECK(disk.pass() == 16);
  disk.reopen();
  CHECK(disk.rig->object_state({9, 1}).set == SetId{1, 1});
}

TEST_CASE("packing does not make an opening read the slot table") {
  AgingDisk disk;
  disk.scatter();
  REQUIRE(disk.rig->checkpoint().ok());
  REQUIRE(disk.rig->save_index().ok());
  REQUIRE(disk.pass(true) == 16);
  auto& by_index = probe_hits[probe_index("store_opened_by_saved_index")];
  auto& waits = probe_hits[probe_index("store_replay_waits_for_table_pages")];
  by_index = waits = 0;
  disk.reopen();
  CHECK(by_index == 1);
  CHECK(waits == 0);
  CHECK(runs_per_mib(*disk.rig->store) == 1);
}

TEST_CASE("packing leaves a block alone while a write of it is being dropped") {
  AgingDisk disk;
  disk.scatter();
  disk.plan_and_read();
  REQUIRE(disk.rig->write(disk.object, 3, 1, Version(1, 99), 99).ok());
  disk.rig->store->drop_undecided(disk.set, {});
  CHECK(disk.step().blocks_written < 16);
}

TEST_CASE("after packing, a rescue without the owned bits finds the new slot of a block") {
  AgingDisk disk;
  disk.write(512, 64);
  disk.scatter();
  disk.write(640, 128);
  REQUIRE(disk.rig->checkpoint().ok());
  const uint64_t old_offset = disk.offset_of(3);
  REQUIRE(disk.pass(true) == 16);
  REQUIRE(disk.offset_of(3) > old_offset);
  REQUIRE(disk.rig->checkpoint().ok());
  disk.medium.settle();
  disk.medium.bytes[old_offset] ^= std::byte{1};
  for (const uint64_t home : {0, 1})
    disk.medium.bytes[store::bit_home_offset(disk.rig->superblock.layout, 0, home) + 99] ^=
        std::byte{1};
  StoreRig rescue(disk.medium);
  rescue.options.tolerates = store::Tolerance::all;
  rescue.options.ignore_saved_index = true;
  REQUIRE(rescue.open(true).ok());
  CHECK(rescue.read(disk.object, 3).holds(14));
}

TEST_CASE("a small write passes a large one of another set, and not one of its own set") {
  AgingDisk disk(2048);
  disk.write(0);
  disk.rig->settle();
  std::vector<uint64_t> order;
  const auto prepare = [&](uint16_t set, uint16_t count) {
    const uint64_t stamp = ++disk.stamp;
    const Buffer data = block_of(stamp, count);
    const auto record =
        StoreRig::record(store::WriteKind::data, {9, set}, 0, count, Version(1, stamp), {1, set});
    disk.rig->store->prepare(record, crcs_of(data), data, 0, [&order, stamp](const Status& status) {
      if (status.ok()) order.push_back(stamp);
    });
  };
  prepare(0, 256);
  prepare(0, 1);
  prepare(1, 1);
  disk.rig->settle();
  CHECK(order == std::vector<uint64_t>{4, 2, 3});
}

}  // namespace
}  // namespace sp::test
