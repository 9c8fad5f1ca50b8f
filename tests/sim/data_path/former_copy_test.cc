// Copies on disks that have left their set (storage/upkeep/former_copies.h).
#include "rig.h"

namespace sp::sim {
namespace {

// Disk 3 is offline and has missed a write of block 1. Disk 2 is gone, so only disk 1 is left.
struct FormerCopyRig : Rig {
  static constexpr uint64_t far_block = 2 * limits::blocks_per_object + 7;

  FormerCopyRig() : Rig(quiet(5)) {
    for (const uint64_t block : {uint64_t{1}, uint64_t{2}, uint64_t{3}, far_block})
      REQUIRE(write(block, 10 + block).ok());
    world.run_for(seconds(1));
    stop(3);
    REQUIRE(write(1, 111).ok());
    stop(2);
    world.disks().wipe(servers[1].paths[0]);
    format_disk(servers[1], 0);
  }
  void stop(DiskId disk) {
    end_server(servers[disk - 1], Death::power);
    world.run_for(seconds(2));
  }
  void start(DiskId disk) {
    start_server(servers[disk - 1]);
    world.run_for(seconds(20));
  }
  void damage(DiskId disk, uint64_t block) {
    const ObjectId object{clients[0].volume_id,
                          static_cast<uint32_t>(block / limits::blocks_per_object)};
    const auto location = store::locate(store_of(disk), object, block % limits::blocks_per_object);
    REQUIRE(location.has_value());
    world.disks().corrupt(servers[disk - 1].paths[0], location->device_offset, 512);
  }
  void rebuild_without_disk_3() {
    control.retarget({group, 0}, {1, 2, 4});
    start(2);
  }
  store::Store& store_of(DiskId disk) { return *servers[disk - 1].server->store(disk); }
  bool has_copy(DiskId disk) { return store_of(disk).set_record({group, 0}).has_value(); }
};

TEST_CASE_FIXTURE(FormerCopyRig, "a disk that returns after healing repairs the lost blocks") {
  for (const uint64_t block : {uint64_t{2}, uint64_t{3}, far_block}) damage(1, block);
  rebuild_without_disk_3();
  REQUIRE_EQ(store_of(4).lost(0, 10).size(), 3);
  start(3);
  CHECK_FALSE(has_copy(3));
  CHECK(store_of(4).lost(0, 10).empty());
  for (const uint64_t block : {uint64_t{2}, uint64_t{3}, far_block})
    CHECK_EQ(content(block), 10 + block);
  same_copies();
}

TEST_CASE_FIXTURE(FormerCopyRig, "a former copy that joins again repairs before it is cleared") {
  damage(1, 2);
  rebuild_without_disk_3();
  world.run_for(3 * options.serve.tombstone_interval);  // disk 3 is too old for a partial resync
  control.retarget({group, 0}, {1, 2, 3});
  start(3);
  CHECK_EQ(content(2), 12);
  same_copies();
}

TEST_CASE_FIXTURE(FormerCopyRig, "an older version repairs nothing, and keeps no former copy") {
  damage(1, 1);
  rebuild_without_disk_3();
  start(3);
  CHECK_FALSE(has_copy(3));
  const auto lost = read(1);
  REQUIRE_FALSE(lost.ok());
  CHECK_EQ(lost.error().code(), Code::damaged);
}

TEST_CASE_FIXTURE(FormerCopyRig,
                  "a former copy waits for the rebuild, which finds unknown damage") {
  stop(4);
  control.retarget({group, 0}, {1, 2, 4});
  start(3);
  REQUIRE(has_copy(3));
  damage(1, 2);
  start(2);
  CHECK_FALSE(has_copy(3));  // two copies act, and disk 3 may be needed for the third
  start(4);
  CHECK_EQ(content(2), 12);
  same_copies();
}

TEST_CASE_FIXTURE(FormerCopyRig, "a former copy repairs a block that a read has found damaged") {
  rebuild_without_disk_3();
  for (const DiskId disk : {1, 2, 4}) damage(disk, 2);
  REQUIRE_FALSE(read(2).ok());
  start(3);
  CHECK_FALSE(has_copy(3));
  CHECK_EQ(content(2), 12);
}

}  // namespace
}  // namespace sp::sim
