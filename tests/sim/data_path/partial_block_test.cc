// Writes of parts of blocks, through real clients and servers.
#include "access/attach/unaligned.h"
#include "access/client/servers.h"
#include "coding_rig.h"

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
  void start_zeroing(uint64_t sector, size_t count) {
    ++open;
    bytes.write_zeroes(sector * 512, count * 512, [this](const Status& status) {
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

TEST_CASE("on a full disk, a sector that was cleared can be written again") {
  ClusterOptions options = quiet();
  options.disk_bytes = options.volume_bytes = 96U << 20;
  options.small_disk = 1;
  options.small_disk_bytes = 40U << 20;
  Rig rig(options);
  SectorWriter writer(rig, 0);
  writer.write(3, 7);
  uint64_t end = 1;
  while (rig.write(end, 1).ok()) ++end;
  writer.write(3, 0);
  CHECK_FALSE(rig.write(end, 1).ok());
  writer.write(3, 8);
  CHECK_EQ(writer.read(3), 8);
}

TEST_CASE("an append of one sector is one request, and the primary reads each block once") {
  for (const bool direct : {false, true}) {
    ClusterOptions options = quiet();
    options.shortcuts.direct_writes = direct ? DirectWrites::on : DirectWrites::off;
    Rig rig(options);
    SectorWriter writer(rig, 0);
    for (uint64_t sector = 0; sector < 64; ++sector) writer.write(sector, 1 + sector);
    CHECK(writer.volume.counters().reads == 0);
    CHECK(writer.volume.counters().writes == 64);
    CHECK(writer.volume.counters().retries == 0);
    CHECK(rig.sum(&serve::Counters::reads) == 8);
    for (uint64_t sector = 0; sector < 64; ++sector) CHECK(writer.read(sector) == 1 + sector);
  }
}

TEST_CASE("shifted writes run side by side, with one write for each block") {
  Rig rig(quiet());
  SectorWriter writer(rig, 0);
  for (uint64_t i = 0; i < 32; ++i) writer.start(1 + 8 * i, 1 + i, 8);
  CHECK(rig.world.run_until([&] { return writer.volume.counters().in_flight == 33; }, seconds(1)));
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

TEST_CASE("eight hosts keep their sectors of one block with one write each, while servers die") {
  ClusterOptions options = quiet();
  options.sharers = 7;
  Rig rig(options);
  std::deque<SectorWriter> hosts;
  for (size_t i = 0; i < 8; ++i) hosts.emplace_back(rig, i);
  io::SeededRandom random(5);
  for (uint64_t turn = 1; turn <= 40; ++turn) {
    for (size_t i = 0; i < 8; ++i) hosts[i].start(i, turn + i);
    if (turn % 2 == 0) {
      rig.world.run_for(std::chrono::microseconds(random.below(1000)));
      rig.end_server(rig.servers[random.below(3)], Death::power);
    }
    for (SectorWriter& host : hosts) host.wait();
    rig.heal();
    for (size_t i = 0; i < 8; ++i) REQUIRE(hosts[0].read(i) == turn + i);
  }
  for (SectorWriter& host : hosts) CHECK(host.volume.counters().writes == 40);
}

TEST_CASE("a late second host never undoes whole blocks, direct writes or discards of the first") {
  ClusterOptions options = quiet();
  options.sharers = 1;
  options.shortcuts.direct_writes = DirectWrites::on;
  options.control.slow_change = 0;
  Rig rig(options);
  SectorWriter first(rig, 0);
  ClientProcess& late = rig.clients[1];
  io::SeededRandom random(5);
  for (uint64_t turn = 1; turn <= 60; ++turn) {
    rig.end_client(late, Death::process);
    const uint32_t generation = rig.control.map().attachment(late.volume_id, late.id)->generation;
    REQUIRE(rig.control.agree(map::AttachmentGone{late.volume_id, late.id, generation}).ok());
    const uint64_t direct = first.volume.counters().direct_writes;
    for (int tries = 0; first.volume.counters().direct_writes == direct; ++tries) {
      REQUIRE(tries < 1000);
      rig.world.run_for(milliseconds(20));
      first.start(0, 200, 16);
      first.wait();
    }
    rig.start_client(late);
    SectorWriter second(rig, 1);
    Buffer connected;
    REQUIRE(rig.read_into(connected, 5, 1).ok());
    const uint64_t value = turn % 3 == 0 ? 0 : turn;
    if (turn % 2 == 0) first.start(0, value, 16);
    rig.world.run_for(std::chrono::microseconds(random.below(200)));
    second.start(7, 201, 2);
    rig.world.run_for(std::chrono::microseconds(random.below(200)));
    if (turn % 2 != 0) first.start(0, value, 16);
    first.wait(), second.wait();
    for (const uint64_t sector : {0, 6, 9, 15}) REQUIRE(first.read(sector) == value);
    for (const uint64_t sector : {7, 8}) REQUIRE(first.read(sector) != 200);
  }
  rig.same_copies();
}

TEST_CASE("two hosts keep each other's sectors of a block in a stripe, also below a snapshot") {
  ClusterOptions options = CodingRig::coded();
  options.sharers = 1;
  CodingRig rig(options);
  SectorWriter one(rig, 0), other(rig, 3);
  rig.fill();
  one.start(8 * rig.at(0, 0), 9, 24);
  one.wait();
  rig.code();
  for (uint32_t block = 0; block < 3; ++block) {
    if (block == 1) rig.take(rig.source, "between");
    if (block == 2) rig.kill(0);
    const uint64_t sector = 8 * rig.at(0, block);
    one.start(sector, 1), other.start_zeroing(sector + 1, 1);
    one.wait(), other.wait();
    CHECK(one.read(sector) == 1);
    CHECK(one.read(sector + 1) == 0);
    CHECK(one.read(sector + 2) == 9);
  }
}

TEST_CASE("a block whose last sector is zeroed takes no space, and hides its snapshot") {
  LayerRig rig;
  SectorWriter writer(rig, 0);
  writer.write(1, 7);
  rig.take(rig.source, "between");
  writer.write(9, 7);
  for (const uint64_t sector : {1, 9, 17}) writer.start_zeroing(sector, 1);
  writer.wait();
  CHECK(writer.read(1) == 0);
  CHECK(rig.held(map::layer_of(rig.control.map(), rig.source)) == 0);
}

TEST_CASE("a write of a sector repairs its block, and fails if no copy has the block intact") {
  Rig rig(quiet());
  SectorWriter writer(rig, 0);
  writer.start(0, 7, 16);
  writer.wait();
  rig.world.run_for(milliseconds(300));
  rig.corrupt(rig.control.map().sets.begin()->second.acting.front() - 1U, 0);
  writer.write(1, 8);
  CHECK(writer.read(0) == 7);
  for (size_t server = 0; server < 3; ++server) rig.corrupt(server, 1);
  Status status;
  bool done = false;
  writer.bytes.write_zeroes(4096, 512, [&](const Status& ended) { status = ended, done = true; });
  const Status outcome = rig.end_of(status, done);
  REQUIRE_FALSE(outcome.ok());
  CHECK(outcome.error().code() == Code::damaged);
}

// Sends messages for the first block that client::Volume does not send.
struct MessageRig : Rig {
  MessageRig() : Rig(quiet()) {}

  const map::DiskSet& row() const { return control.map().sets.begin()->second; }
  wire::WriteRequest next_write() {
    const ClientProcess& own = clients[0];
    wire::WriteRequest write;
    write.set = row().id;
    write.epoch = row().epoch;
    write.object = {own.volume_id, 0};
    write.block_count = 1;
    write.attachment = {own.id, control.map().attachment(own.volume_id, own.id)->generation};
    write.operation = ++operation;
    write.crcs = {crc64(data.bytes())};
    return write;
  }
  // None: the server has closed the connection.
  std::optional<wire::DataStatus> send(wire::MessageType type, std::vector<std::byte> body) {
    std::optional<Result<wire::Message>> reply;
    clients[0].servers->request(*control.map().server_of(row().acting.front()),
                                clients[0].volume_id,
                                {.type = type, .body = std::move(body), .data = data},
                                [&](Result<wire::Message> given) { reply = std::move(given); });
    REQUIRE(world.run_until([&] { return reply.has_value(); }, seconds(10)));
    if (!reply->ok()) return std::nullopt;
    return wire::decode<wire::WriteReply>((*reply)->body).value().status;
  }

  Buffer data = Buffer::zeroed(limits::block_bytes);
  uint64_t operation = UINT64_MAX / 2;
};

TEST_CASE("a partial write that is applied twice changes only its own sector") {
  MessageRig rig;
  SectorWriter writer(rig, 0);
  for (const uint64_t value : {7, 8}) {
    writer.write(1, value);
    const wire::PartialWrite write{rig.next_write(), {{{0, 512}}}};
    CHECK(rig.send(wire::MessageType::partial_write, encode(write)) == wire::DataStatus::ok);
    CHECK(writer.read(1) == value);
  }
}

TEST_CASE("a partial write that ends beyond its block is refused") {
  MessageRig rig;
  REQUIRE(rig.write(0, 1).ok());
  const wire::PartialWrite write{rig.next_write(), {{{4095, 2}}}};
  CHECK_FALSE(rig.send(wire::MessageType::partial_write, encode(write)).has_value());
  CHECK(rig.content(0) == 1);
}

}  // namespace
}  // namespace sp::sim
