// The data path of a SeatDisk against the model controller.
#include "unit/storage/nvme/rig.h"

namespace sp::nvme::test {
namespace {

SeatOptions with_arena(const Buffer& arena) {
  return {.arena = [arena] { return arena.mutable_bytes(); }};
}

// Polls only when the test says so.
struct HandPoller final : io::PollingReactor {
  std::unique_ptr<io::Polling> poll(io::Poller& given) override {
    poller = &given;
    return std::make_unique<io::Polling>();
  }
  io::Duration spin() const override { return 10ms; }
  io::Poller* poller = nullptr;
};

void check_random_transfers(const ModelOptions& model, uint64_t seed) {
  constexpr size_t lanes = 4, lane_bytes = 1 << 20;
  const Buffer arena = Buffer::allocate(lanes * lane_bytes / 2);
  const Buffer heap = Buffer::allocate(lanes * lane_bytes / 2);
  Rig rig(model, seed);
  const Server& server = rig.open(2, with_arena(arena));
  io::Random& random = rig.world.random();
  const uint32_t unit = model.sector_bytes;
  CHECK(server.disk->alignment() == unit);
  for (int round = 0; round < 6; ++round) {
    std::vector<MutableBytes> memory;
    std::vector<std::vector<std::byte>> written;
    std::vector<uint64_t> offsets;
    std::vector<Outcome> outcomes;
    for (size_t lane = 0; lane < lanes; ++lane) {
      const size_t size = unit * (1 + random.below((round % 2 == 0 ? 16384 : 600000) / unit));
      const size_t begin = lane / 2 * lane_bytes + unit * random.below(16);
      memory.push_back((lane % 2 == 0 ? arena : heap).mutable_bytes().subspan(begin, size));
      random.fill(memory.back());
      written.emplace_back(memory.back().begin(), memory.back().end());
      offsets.push_back(lane * lane_bytes + unit * random.below(64));
      server.disk->write(offsets.back(), memory.back(), into(outcomes.emplace_back(pending())));
    }
    for (const Outcome& outcome : outcomes) REQUIRE(rig.await(outcome).ok());
    for (size_t lane = 0; lane < lanes; ++lane) {
      rig.world.disks().peek(medium, first_offset + disk_bytes + offsets[lane], memory[lane]);
      REQUIRE(std::memcmp(memory[lane].data(), written[lane].data(), memory[lane].size()) == 0);
      std::memset(memory[lane].data(), 0, memory[lane].size());
      server.disk->read(offsets[lane], memory[lane], into(outcomes[lane] = pending()));
    }
    for (size_t lane = 0; lane < lanes; ++lane) {
      REQUIRE(rig.await(outcomes[lane]).ok());
      REQUIRE(std::memcmp(memory[lane].data(), written[lane].data(), memory[lane].size()) == 0);
    }
  }
}

TEST_CASE("transfers of any size and place arrive, within the limits of the controller") {
  check_random_transfers({}, 1);
  check_random_transfers({.sector_bytes = 4096, .transfer_exponent = 9}, 2);
  check_random_transfers({.queue_entries = 2, .transfer_exponent = 1}, 3);
  check_random_transfers({.queue_count = 2, .boundary_sectors = 20, .fetch_delay_max = 50us}, 4);
}

TEST_CASE("reads of one page keep to boundaries and to the end of the partition") {
  const Buffer arena = Buffer::allocate(page_bytes), expected = Buffer::allocate(page_bytes);
  Rig rig({.boundary_sectors = 20});
  const Server& server = rig.open(1, with_arena(arena));
  for (uint64_t offset = disk_bytes - 32 * 512; offset <= disk_bytes; offset += 512) {
    const Outcome outcome = pending();
    server.disk->read(offset, arena.mutable_bytes(), into(outcome));
    const bool inside = offset + page_bytes <= disk_bytes;
    REQUIRE(rig.await(outcome).ok() == inside);
    rig.world.disks().peek(medium, first_offset + offset, expected.mutable_bytes());
    CHECK((std::memcmp(arena.data(), expected.data(), page_bytes) == 0) == inside);
  }
}

TEST_CASE("a durable gathered write from the arena is one command, and nothing is copied") {
  const Buffer arena = filled(16 * page_bytes, 1), outside = filled(page_bytes, 3);
  std::memset(arena.data(), 2, page_bytes);
  Rig rig({.volatile_cache = true});
  const Server& server = rig.open(1, with_arena(arena));
  CHECK(server.disk->traits().volatile_cache);
  CHECK(server.disk->traits().wants_discards);
  std::vector<Bytes> pieces{arena.bytes().subspan(4 * page_bytes, 2 * page_bytes),
                            arena.bytes().first(page_bytes)};
  const uint64_t before = rig.controller->fetched();
  Outcome outcome = pending();
  server.disk->write_gathered(0, pieces, io::Durable::yes, into(outcome));
  REQUIRE(rig.await(outcome).ok());
  CHECK(rig.controller->fetched() == before + 1);
  CHECK(rig.controller->forced() == 1);
  CHECK(server.counts().copied_bytes == 0);
  CHECK(rig.stored(1, page_bytes) == 1);
  CHECK(rig.stored(1, 2 * page_bytes) == 2);

  pieces.insert(pieces.begin() + 1, outside.bytes());
  server.disk->write_gathered(0, pieces, io::Durable::no, into(outcome = pending()));
  REQUIRE(rig.await(outcome).ok());
  CHECK(rig.controller->forced() == 1);
  CHECK(server.counts().copied_bytes == page_bytes);
  CHECK(rig.stored(1, 2 * page_bytes) == 3);
  CHECK(rig.stored(1, 3 * page_bytes) == 2);
}

TEST_CASE("memory that the arena gains later is mapped, not copied") {
  const Buffer arena = filled(4 * page_bytes, 7);
  size_t real = page_bytes;
  Rig rig;
  const Server& server = rig.open(1, {.arena = [&] { return arena.mutable_bytes().first(real); }});
  real = arena.size();
  const Outcome outcome = pending();
  server.disk->write(0, arena.bytes(), into(outcome));
  REQUIRE(rig.await(outcome).ok());
  CHECK(server.counts().copied_bytes == 0);
  CHECK(rig.stored(1, 3 * page_bytes) == 7);
}

TEST_CASE("nothing reaches beyond the end of a partition") {
  Rig rig;
  const Server &first = rig.open(1), &second = rig.open(2);
  REQUIRE(rig.await(second.write(0, 9)).ok());
  const uint64_t before = rig.controller->fetched();
  for (const uint64_t offset : {disk_bytes, UINT64_MAX - page_bytes + 1}) {
    const Outcome written = first.write(offset, 1), discarded = pending();
    first.disk->discard(offset - page_bytes, 2 * page_bytes, into(discarded));
    CHECK(!written->has_value());
    CHECK(rig.await(written).error().code() == Code::invalid);
    CHECK(rig.await(discarded).error().code() == Code::invalid);
  }
  CHECK(rig.controller->fetched() == before);
  const Outcome discarded = pending();
  first.disk->discard(0, disk_bytes, into(discarded));
  CHECK(rig.await(discarded).ok());
  CHECK(rig.controller->fetched() == before + 1);
  CHECK(rig.stored(2, 0) == 9);
}

TEST_CASE("an error of the medium fails its request only") {
  Rig rig;
  const Server& server = rig.open(1);
  rig.world.disks().fail_next(medium, io::SimDisks::Kind::write);
  const Status failed = rig.await(server.write(0, 1));
  CHECK(failed.error().code() == Code::io);
  CHECK(failed.error().message() ==
        "nvme:S1/1: write of 4096 bytes at 0 failed: NVMe status 0x280");
  CHECK(rig.await(server.write(0, 2)).ok());
}

TEST_CASE("a read or a write is repeated three times after an error that may pass") {
  Rig rig;
  const Server& server = rig.open(1);
  rig.controller->fail_transfers(3);
  CHECK(rig.await(server.write(0, 7), 1s).ok());
  rig.controller->fail_transfers(3);
  const Buffer page = filled(page_bytes, 0);
  const Outcome read = pending();
  server.disk->read(0, page.mutable_bytes(), into(read));
  CHECK(rig.await(read, 1s).ok());
  CHECK(page.data()[0] == std::byte{7});
  rig.controller->fail_transfers(4);
  CHECK(!rig.await(server.write(0, 8), 1s).ok());
  CHECK(server.counts().retried == 9);
}

TEST_CASE("a flush that has failed is not repeated into a success") {
  Rig rig({.volatile_cache = true});
  const Server& server = rig.open(1);
  REQUIRE(rig.await(server.write(0, 1, io::Durable::no)).ok());
  rig.controller->fail_transfers(1);
  CHECK(!rig.await(server.flush()).ok());
}

TEST_CASE("a completion may destroy the disk, and the others are dropped") {
  Rig rig;
  Server& server = rig.open(1);
  int completions = 0;
  for (int i = 0; i < 8; ++i)
    server.disk->flush([&](const Status&) {
      ++completions;
      server.disk.reset();
    });
  server.host->pause(1s);  // no doorbell yet, then all completions in one batch
  rig.world.run_for(2s);
  CHECK(completions == 1);
}

TEST_CASE("a lost interrupt delays a command, and causes no reset") {
  Rig rig;
  const Server& server = rig.open(1);
  rig.controller->lose_interrupts(1);
  CHECK(rig.await(server.write(0, 1), 300ms).ok());
  CHECK(rig.facts().resets == 0);
}

TEST_CASE("an idle disk has no timer") {
  Rig rig;
  const Server& server = rig.open(1);
  rig.world.run_for(1s);
  const uint64_t before = server.host->events_run();
  rig.world.run_for(60s);
  CHECK(server.host->events_run() == before);
}

TEST_CASE("batches in quick succession are polled, and one after a pause is not") {
  HandPoller reactor;
  Rig rig;
  Server& server = rig.add_server({.pollers = &reactor});
  REQUIRE(rig.try_open(server, "nvme:S1/1").ok());
  const auto is_polled = [&] {
    const Outcome outcome = server.write(0, 1);
    reactor.poller->ring();
    const bool polled = reactor.poller->has_open_commands();
    rig.world.run_for(5ms);
    CHECK(outcome->has_value() == !polled);
    CHECK(reactor.poller->has_completions() == polled);
    if (polled) reactor.poller->reap();
    CHECK(outcome->value().ok());
    return polled;
  };
  rig.world.run_for(1s);
  reactor.poller->ring();
  CHECK(!is_polled());
  CHECK(is_polled());
  CHECK(is_polled());
  rig.world.run_for(1s);
  CHECK(!is_polled());
  CHECK(server.counts().polled == 2);
}

}  // namespace
}  // namespace sp::nvme::test
