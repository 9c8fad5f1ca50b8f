#include "access/attach/sectors.h"

#include <doctest/doctest.h>

#include <chrono>
#include <cstring>

#include "access/client/memory_device.h"
#include "cluster/map/map.h"
#include "platform/io/sim/world.h"

using namespace sp;
using namespace std::chrono_literals;

namespace {

// A volume on which people have written.
struct Disk {
  explicit Disk(uint64_t size = 256 << 20)
      : world(1), host(world.add_host("client", "10.0.0.1")), device(host.host(), size) {}

  void put(uint64_t offset, std::string_view text) {
    const uint64_t begin = offset / 4096 * 4096;
    std::vector<std::byte> blocks(8192);
    wait([&](auto done) { device.read(begin, blocks, std::move(done)); });
    std::memcpy(blocks.data() + (offset - begin), text.data(), text.size());
    wait([&](auto done) { device.write(begin, blocks, std::move(done)); });
  }
  void put_gpt(uint32_t sector_bytes) {
    put(510, "\x55\xaa");
    put(450, "\xee");
    put(sector_bytes, "EFI PART");
    put(sector_bytes + 24, std::string("\1\0\0\0\0\0\0\0", 8));
  }
  // A partition, in sectors.
  void put_mbr(uint32_t start, uint32_t count, size_t index = 0) {
    std::string entry(16, '\0');
    entry[4] = '\x83';
    std::memcpy(entry.data() + 8, &start, 4);
    std::memcpy(entry.data() + 12, &count, 4);
    put(446 + 16 * index, entry);
    put(510, "\x55\xaa");
  }
  uint32_t sectors(uint32_t wanted = 0) {
    uint32_t found = 0;
    attach::find_sector_bytes(device, wanted, [&](uint32_t bytes) { found = bytes; });
    CHECK(world.run_until([&] { return found != 0; }, 1s));
    return found;
  }

  io::SimWorld world;
  io::SimHost& host;
  client::MemoryDevice device;

 private:
  template <class F>
  void wait(F&& begin) {
    bool ended = false;
    begin([&](const Status& status) {
      CHECK(status.ok());
      ended = true;
    });
    REQUIRE(world.run_until([&] { return ended; }, 1s));
  }
};

}  // namespace

TEST_CASE("a volume has sectors of 512 bytes, unless its GPT was written in larger ones") {
  CHECK(Disk().sectors() == 512);
  CHECK(Disk(4096).sectors() == 512);
  Disk image;
  image.put_gpt(512);
  CHECK(image.sectors() == 512);
  Disk large;
  large.put_gpt(4096);
  CHECK(large.sectors() == 4096);
  // What remains of an earlier table in small sectors does not count.
  large.put_gpt(512);
  CHECK(large.sectors() == 4096);
  large.device.fail_all(Code::damaged);
  CHECK(large.sectors() == 512);
}

TEST_CASE("an MBR counts in the sectors at which its first partition begins") {
  const auto with_ext4 = [](uint32_t start, uint32_t count, uint64_t at) {
    Disk disk;
    disk.put_mbr(start, count);
    disk.put(at + 1080, "\x53\xef");
    return disk.sectors();
  };
  CHECK(with_ext4(2048, 40960, 2048 * 512) == 512);
  CHECK(with_ext4(256, 65280, 256 * 4096) == 4096);
  CHECK(with_ext4(63, 40960, 63 * 512) == 512);
  CHECK(with_ext4(256, 524032, 256 * 4096) == 512);  // 2 GiB, if the sectors were large
  Disk both;                                         // a small partition in front of another one
  both.put_mbr(256, 1792);
  both.put(256 * 512, "XFSB");
  both.put(256 * 4096, "XFSB");
  CHECK(both.sectors() == 512);
  Disk btrfs;
  btrfs.put_mbr(256, 65280);
  btrfs.put(256 * 4096 + 0x10040, "_BHRfS_M");
  CHECK(btrfs.sectors() == 4096);
  Disk file_system;  // its boot sector ends as an MBR does, with other things in it
  file_system.put(440, std::string(70, 'x'));
  file_system.put(510, "\x55\xaa");
  CHECK(file_system.sectors() == 512);
}

TEST_CASE("a tag of the volume decides its sectors") {
  Disk disk;
  disk.put_gpt(4096);
  CHECK(disk.sectors(attach::sector_bytes_of({{"sector-size", "512"}})) == 512);
  CHECK(disk.sectors(attach::sector_bytes_of({{"sector-size", "520"}})) == 4096);
  CHECK(Disk().sectors(attach::sector_bytes_of({{"sector-size", "4096"}})) == 4096);
  CHECK(attach::sector_bytes_of({{"sector", "4096"}}) == 0);
}

TEST_CASE("the second partition tells the sectors where the first one is empty") {
  Disk disk;
  disk.put_mbr(256, 4096);
  disk.put_mbr(4352, 8192, 1);
  disk.put(4352 * 4096 + 1080, "\x53\xef");
  CHECK(disk.sectors() == 4096);
}

TEST_CASE("a volume from before feature level 8 keeps large sectors, unless it needs small ones") {
  map::Map map;
  const map::Volume old{.created_ms = 1000}, young{.created_ms = 3000};
  map.cluster.feature_level = 7;
  CHECK(Disk().sectors(attach::sector_bytes_of(map, old)) == 4096);
  map.cluster.feature_level = 9;
  map.eras[1] = {.number = 1, .index = 500, .begun_ms = 2000};
  CHECK(Disk().sectors(attach::sector_bytes_of(map, young)) == 512);
  const uint32_t wanted = attach::sector_bytes_of(map, old);
  Disk disk;
  disk.put_mbr(256, 4096);  // with nothing known in it
  CHECK(disk.sectors(wanted) == 4096);
  disk.put(256 * 512, "XFSB");
  CHECK(disk.sectors(wanted) == 512);
  Disk whole;
  whole.put(1080, "\x53\xef");  // with blocks of 1 KiB
  CHECK(whole.sectors(wanted) == 512);
  map.eras[1].index = 3;  // a new cluster, whose first leader's clock was ahead
  CHECK(attach::sector_bytes_of(map, old) == 0);
}

TEST_CASE("an old volume with LVM, LUKS or MD keeps the small sectors of its file systems") {
  constexpr uint64_t size = 256 << 20;
  const char* const md = "\xfc\x4e\x2b\xa9";
  const std::pair<uint64_t, const char*> marks[] = {
      {512, "LABELONE"}, {1536, "LABELONE"}, {0, "LUKS\xba\xbe"}, {0, md},
      {4096, md},        {size - 8192, md},  {size - 65536, md},  {3, "EXFAT   "}};
  for (const auto& mark : marks) {
    CAPTURE(mark.first);
    Disk disk(size);
    disk.put(mark.first, mark.second);
    CHECK(disk.sectors(attach::large_sectors_if_possible) == 512);
  }
  Disk partitioned;  // an array whose data begins at 1 MiB, with a GPT in large sectors
  partitioned.put(4096, md);
  partitioned.put(4096 + 129, "\x08");
  partitioned.put((1 << 20) + 4096, "EFI PART");
  partitioned.put((1 << 20) + 4096 + 24, "\x01");
  CHECK(partitioned.sectors(attach::large_sectors_if_possible) == 4096);
}
