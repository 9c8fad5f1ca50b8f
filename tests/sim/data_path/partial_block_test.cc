// Writes of parts of blocks, through real clients and servers.
#include "access/attach/unaligned.h"
#include "layer_rig.h"

namespace sp::sim {
namespace {

// Writes through one client. Each sector is filled with one value.
struct SectorWriter {
  SectorWriter(Rig& the_rig, size_t client)
      : rig(the_rig), volume(*rig.clients[client].volume), bytes(volume) {
    REQUIRE(rig.world.run_until([&] { return volume.size_bytes() > 0; }, seconds(10)));
  }

  void start(uint64_t sector, uint64_t value, size_t count = 1) {
    const Buffer data = Buffer::allocate(count * 512);
    std::ranges::fill(data.mutable_bytes(), static_cast<std::byte>(value));
    ++open;
    bytes.write_buffer(sector * 512, data, [this](const Status& status) {
      CHECK(status.ok());
      --open;
    });
  }
  void wait() {
    REQUIRE(rig.world.run_until([&] { return open == 0; }, seconds(60)));
  }
  void write(uint64_t sector, uint64_t value) {
    start(sector, value);
    wait();
  }
  uint64_t read(uint64_t sector) {
    Buffer data;
    REQUIRE(rig.read_into(data, sector / 8, 0).ok());
    return static_cast<uint64_t>(data.bytes()[sector % 8 * 512]);
  }

  Rig& rig;
  client::Volume& volume;
  attach::Unaligned bytes;
  size_t open = 0;
};

TEST_CASE("appends of one sector read each block once") {
  for (const bool direct : {false, true}) {
    ClusterOptions options = quiet();
    options.direct_writes = direct;
    Rig rig(options);
    SectorWriter writer(rig, 0);
    for (uint64_t sector = 0; sector < 64; ++sector) writer.write(sector, 1 + sector);
    CHECK(writer.volume.counters().reads == 8);
    for (uint64_t sector = 0; sector < 64; ++sector) CHECK(writer.read(sector) == 1 + sector);
  }
}

TEST_CASE("shifted writes run side by side, with one write for each block") {
  Rig rig(quiet());
  SectorWriter writer(rig, 0);
  for (uint64_t i = 0; i < 32; ++i) writer.start(1 + 8 * i, 1 + i, 8);
  CHECK(writer.volume.counters().in_flight == 33);
  writer.wait();
  CHECK(writer.volume.counters().writes == 33);
  for (uint64_t sector = 0; sector <= 256; ++sector) CHECK(writer.read(sector) == (sector + 7) / 8);
}

TEST_CASE("a remembered block never undoes the sector of another writer, also while servers die") {
  ClusterOptions options = quiet();
  options.sharers = 1;
  Rig rig(options);
  SectorWriter one(rig, 0), other(rig, 1);
  io::SeededRandom random(3);
  std::array<uint64_t, 16> expected{};
  for (uint64_t step = 0; step < 600; ++step) {
    SectorWriter& writer = random.below(4) == 0 ? other : one;
    for (uint64_t count = 1 + random.below(3); count > 0; --count) {
      const uint64_t sector = random.below(expected.size());
      writer.start(sector, expected[sector] = random.below(4));
    }
    if (step % 10 == 0) {
      rig.world.run_for(std::chrono::microseconds(random.below(1000)));
      rig.end_server(rig.servers[random.below(3)], Death::process);
    }
    writer.wait();
    rig.heal();
    const uint64_t sector = random.below(expected.size());
    REQUIRE(one.read(sector) == expected[sector]);
  }
}

TEST_CASE("an append after a snapshot keeps the sectors before it") {
  LayerRig rig;
  SectorWriter writer(rig, 0);
  writer.write(0, 7);
  rig.take(rig.source, "between");
  writer.write(1, 8);
  CHECK(writer.read(0) == 7);
  CHECK(writer.read(1) == 8);
}

}  // namespace
}  // namespace sp::sim
