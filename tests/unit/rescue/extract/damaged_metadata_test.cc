// Disks whose slot table or log is damaged.
#include "rig.h"
#include "storage/store/log_page.h"
#include "storage/store/slot_table.h"

namespace sp::test {
namespace {

// A volume whose entries fill three table pages, above a snapshot.
struct LayeredDisks : TwoDisks {
  static constexpr uint16_t count = 280;
  LayeredDisks() {
    map.volumes[web].size_bytes = uint64_t{count} * limits::block_bytes;
    write(0, Version(1, 1), 999, old_layer);
    for (uint16_t block = 0; block < count; ++block)
      write(block, Version(1, 2U + block), 1U + block);
    for (TestDisk* disk : {&a, &b}) REQUIRE(disk->rig.checkpoint().ok());
    a.keep(map);
  }
  static void lose_entry(TestDisk& disk, uint16_t block) {
    const disk::Layout& layout = disk.superblock.layout;
    const uint64_t offset = store::locate(*disk.rig.store, {web, 0}, block)->device_offset;
    const uint32_t page =
        store::SlotTable::page_of((offset - layout.data_offset) / limits::block_bytes);
    disk.stop();
    for (const uint64_t home : {0, 1})
      disk.medium.bytes[store::table_home_offset(layout, page, home) + 1000] ^= std::byte{1};
  }
  static uint32_t intact(const Outcome& read) {
    uint32_t found = 0;
    for (uint32_t block = 0; block < count; ++block) found += read.holds(block, 1 + block) ? 1 : 0;
    return found;
  }
  bare::ReadRequest request{.name = "web"};
};

TEST_CASE_FIXTURE(LayeredDisks, "table pages that are lost on different disks cost no block") {
  lose_entry(a, 0);
  lose_entry(b, count - 1);
  const Outcome both = read(request);
  REQUIRE(both.status->ok());
  CHECK_EQ(intact(both), count);
}

TEST_CASE_FIXTURE(LayeredDisks,
                  "blocks whose entries are lost everywhere are named, and no others") {
  lose_entry(a, 130);
  lose_entry(b, 130);
  CHECK_FALSE(read(request).status->ok());
  request.skip_damaged = true;
  const Outcome saved = read(request);
  const uint64_t named = saved.damage.bytes(replicate::DamageMap::Kind::lost) / limits::block_bytes;
  CHECK_LE(named, disk::slots_per_table_page);
  CHECK_EQ(intact(saved) + named, count);
}

TEST_CASE_FIXTURE(LayeredDisks,
                  "two disks give all blocks, whichever two log pages they have lost") {
  for (uint16_t block = 0; block < 24; ++block) {
    write(block % 12, Version(1, 1000U + block), block < 12 ? 777 : 1U + block % 12);
    for (TestDisk* disk : {&a, &b}) disk->rig.settle();
  }
  for (TestDisk* disk : {&a, &b}) disk->stop();
  const disk::Layout& layout = a.superblock.layout;
  const auto flip = [&](uint64_t at) {
    a.medium.bytes[layout.log_offset + at + 100] ^= std::byte{1};
    b.medium.bytes[layout.log_offset +
                   (at + layout.log_bytes - 8 * store::page_bytes) % layout.log_bytes + 100] ^=
        std::byte{1};
  };
  uint32_t refused = 0;
  for (uint64_t at = 0; at < layout.log_bytes; at += store::page_bytes) {
    CAPTURE(at);
    flip(at);
    request.outdated = false;
    request.outdated = !read(request).status->ok();
    refused += request.outdated ? 1 : 0;
    CHECK_EQ(intact(read(request)), count);
    flip(at);
  }
  CHECK_GT(refused, 10);
}

TEST_CASE_FIXTURE(TwoDisks, "a stale disk fills the gap in a log, but undoes no discard") {
  for (uint16_t block = 0; block < blocks; ++block) {
    write(block, Version(1, 1U + block), 1U + block);
    a.rig.settle();
  }
  a.join(2);
  REQUIRE(a.rig.discard({web, 0}, 0, 1, Version(2, 1), set).ok());
  a.decide(Version(2, 1));
  a.keep(map);
  a.stop();
  for (const uint64_t page : {5, 6, 7})
    a.medium.bytes[a.superblock.layout.log_offset + page * store::page_bytes + 100] ^= std::byte{1};
  bare::ReadRequest request{.name = "web"};
  request.outdated = true;
  CHECK_LT(LayeredDisks::intact(read(request, {"a"})), blocks - 1);
  const Outcome both = read(request);
  REQUIRE_EQ(LayeredDisks::intact(both), blocks - 1);
  CHECK(both.is_zero(0));
}

}  // namespace
}  // namespace sp::test
