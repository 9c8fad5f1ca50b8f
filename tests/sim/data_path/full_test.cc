// Disks that are full, above all those that the primary does not hold.
#include <deque>

#include "rig.h"

namespace sp::sim {
namespace {

constexpr uint64_t write_blocks = limits::io_blocks_max;

struct FullRig : Rig {
  explicit FullRig(ClusterOptions options) : Rig(std::move(options)) {}
  Status write_many(uint64_t block, uint64_t stamp) {
    Buffer data = Buffer::allocate(write_blocks * limits::block_bytes);
    for (uint64_t i = 0; i < write_blocks; ++i)
      encode_stamp(data.mutable_bytes().subspan(i * limits::block_bytes, limits::block_bytes),
                   {clients[0].volume_id, block + i}, stamp + i);
    Status outcome;
    bool done = false;
    clients[0].volume->write(block * limits::block_bytes, data.bytes(),
                             [&](Status status) { outcome = std::move(status), done = true; });
    return end_of(outcome, done);
  }
  Status discard(uint64_t block, uint64_t count) {
    Status outcome;
    bool done = false;
    clients[0].volume->discard(block * limits::block_bytes, count * limits::block_bytes,
                               [&](Status status) { outcome = std::move(status), done = true; });
    return end_of(outcome, done);
  }
  // Without a pause, so that each round of a recovery meets a write.
  bool settles_while_writing(uint64_t block) {
    for (const io::Instant until = world.now() + seconds(10); world.now() < until;) {
      const Status written = write(block, ++last_stamp + 100'000);
      if (settled()) return true;
      REQUIRE(written.ok());
    }
    return false;
  }
  // Writes until there is no room; the error, and how many blocks were written.
  std::pair<Error, uint64_t> fill() {
    for (uint64_t block = 0;; block += write_blocks) {
      const Status status = write_many(block, 1 + block);
      if (!status.ok()) return {status.error(), block};
    }
  }
};

ClusterOptions small(DiskId disk) {
  ClusterOptions options = quiet();
  options.volume_bytes = 128u << 20;
  options.disk_bytes = 96u << 20;
  options.small_disk = disk;
  options.small_disk_bytes = 40u << 20;
  return options;
}

TEST_CASE("a full copy is named to the client, not put out of its set") {
  for (const DiskId disk : {DiskId{1}, DiskId{2}, DiskId{3}}) {
    CAPTURE(disk);
    FullRig rig(small(disk));
    const auto [error, written] = rig.fill();
    CHECK_EQ(error.code(), Code::no_space);
    CHECK_NE(error.message().find("disk " + std::to_string(disk) + " is full"), std::string::npos);
    CHECK_GT(written, 4000);
    CHECK_EQ(rig.sum(&serve::Counters::evictions), 0);
    CHECK(rig.settled());
    // Reads and discards go on; what they free can be written.
    CHECK_EQ(*rig.read(7), 8);
    REQUIRE(rig.discard(0, 4 * write_blocks).ok());
    rig.world.run_for(seconds(2));
    CHECK(rig.write_many(0, 77).ok());
    rig.same_copies();
    CHECK_EQ(rig.sum(&serve::Counters::evictions), 0);
  }
}

TEST_CASE("a volume fills a disk to 95 %, and can then be overwritten again and again") {
  for (const DiskId disk : {DiskId{1}, DiskId{2}}) {
    CAPTURE(disk);
    ClusterOptions options = small(disk);
    options.small_disk_bytes = 80u << 20;
    FullRig rig(std::move(options));
    uint64_t end = rig.fill().second;
    while (rig.write(end, 1).ok()) ++end;
    const auto space = [&] { return rig.servers[disk - 1].server->store(disk)->space(); };
    CHECK_EQ(space().blocks_used * 100 / space().blocks_total, 95);
    for (uint64_t i = 0; i < 12; ++i)
      REQUIRE(rig.write_many(i % 4 * write_blocks, 1000 * i + 1).ok());
    CHECK_FALSE(rig.write_many(end - 1, 1).ok());  // only its first block has space
    CHECK_EQ(rig.sum(&serve::Counters::evictions), 0);
    rig.same_copies();
  }
}

// Writes that may wait for room, and are looked at while they do.
struct Waiting {
  struct Write {
    Buffer data;
    bool done = false;
    Status status;
  };
  std::deque<Write> writes;  // outlives the cluster

  void start(Rig& rig, uint64_t block, uint64_t stamp, uint64_t count = write_blocks) {
    Write& write = writes.emplace_back();
    write.data = Buffer::allocate(count * limits::block_bytes);
    for (uint64_t i = 0; i < count; ++i)
      encode_stamp(write.data.mutable_bytes().subspan(i * limits::block_bytes, limits::block_bytes),
                   {rig.clients[0].volume_id, block + i}, stamp + i);
    rig.clients[0].volume->write(
        block * limits::block_bytes, write.data.bytes(),
        [&write](Status status) { write.status = std::move(status), write.done = true; });
  }
  bool all_done() const {
    return std::all_of(writes.begin(), writes.end(), [](const Write& write) { return write.done; });
  }
  // Until one waits for room; the first block behind what was written before it.
  uint64_t fill(Rig& rig) {
    for (uint64_t block = 0;; block += write_blocks) {
      start(rig, block, 1 + block);
      const auto waits = [&] { return rig.clients[0].volume->counters().without_room > 0; };
      REQUIRE(rig.world.run_until([&] { return all_done() || waits(); }, seconds(30)));
      if (waits()) return block;
      REQUIRE(writes.back().status.ok());
    }
  }
};

TEST_CASE("writes that find a disk full wait, and go on when something was discarded") {
  Waiting waiting;
  ClusterOptions options = small(2);
  options.room_wait = io::Duration::max();
  options.client.pieces_started_max = 8;
  // As many as the servers may remember: what waits is not among them.
  options.serve.operations_per_attachment_max = 4;
  FullRig rig(std::move(options));
  const uint64_t full = waiting.fill(rig);
  for (uint64_t i = 1; i < 20; ++i) waiting.start(rig, full + i * write_blocks, 50'000 + i * 1000);
  waiting.start(rig, full + write_blocks, 90'000, 1);  // behind one that waits
  rig.world.run_for(seconds(60));
  CHECK_EQ(rig.clients[0].volume->counters().without_room, 20);
  CHECK_NE(rig.clients[0].volume->waits_for().find("waits for free space"), std::string::npos);
  // Nothing else waits with them.
  for (uint64_t i = 0; i < 20; ++i) REQUIRE(rig.write(100 + i, 70'000 + i).ok());
  CHECK_EQ(*rig.read(7), 8);
  for (uint64_t i = 0; i < 20; ++i) REQUIRE(rig.discard(i, 1).ok());
  CHECK_FALSE(waiting.writes.back().done);
  CHECK_EQ(*rig.read(7), 0);
  REQUIRE(rig.discard(0, full).ok());
  const io::Instant freed = rig.world.now();
  REQUIRE(rig.world.run_until([&] { return waiting.all_done(); }, seconds(30)));
  CHECK_LT(rig.world.now() - freed, seconds(3));
  for (const auto& write : waiting.writes) CHECK(write.status.ok());
  CHECK_EQ(*rig.read(full), full + 1);
  CHECK_EQ(*rig.read(full + write_blocks), 90'000);
  CHECK_EQ(*rig.read(full + 19 * write_blocks), 69'000);
  CHECK_EQ(rig.clients[0].volume->counters().without_room, 0);
  rig.same_copies();
}

TEST_CASE(
    "a write waits for room no longer than it was said, and those behind it keep their turn") {
  Waiting waiting;
  ClusterOptions options = small(2);
  options.room_wait = seconds(5);
  FullRig rig(std::move(options));
  const uint64_t full = waiting.fill(rig);
  const io::Instant since = rig.world.now();
  rig.world.run_for(seconds(2));
  waiting.start(rig, full, 77'000, 1);  // touches what waits
  rig.world.run_for(seconds(2));
  CHECK_FALSE(waiting.writes[waiting.writes.size() - 2].done);
  REQUIRE(rig.world.run_until([&] { return waiting.writes[waiting.writes.size() - 2].done; },
                              seconds(10)));
  CHECK_LT(rig.world.now() - since, seconds(6));
  CHECK_EQ(waiting.writes[waiting.writes.size() - 2].status.error().code(), Code::no_space);
  CHECK_FALSE(waiting.writes.back().done);
  REQUIRE(rig.discard(0, 4 * write_blocks).ok());
  REQUIRE(rig.world.run_until([&] { return waiting.all_done(); }, seconds(4)));
  CHECK(waiting.writes.back().status.ok());
  CHECK_EQ(*rig.read(full), 77'000);
}

TEST_CASE("a disk with as many objects as it may have is full, and nothing waits for it") {
  ClusterOptions options = quiet();
  options.volume_bytes = uint64_t{20'000} * limits::object_bytes;
  options.disk_bytes = 100 << 20;
  FullRig rig(std::move(options));
  uint64_t object = 0;
  Status status;
  while (status.ok() && object < 20'000) {
    status = rig.write(object * limits::blocks_per_object, 10 + object);
    if (status.ok()) ++object;
  }
  REQUIRE(!status.ok());
  CHECK_EQ(status.error().code(), Code::no_space);
  CHECK_GT(object, 15'000);
  CHECK_LT(object, 16'384);
  CHECK(rig.settled());
  CHECK_EQ(rig.sum(&serve::Counters::evictions), 0);
  REQUIRE(rig.write(limits::blocks_per_object, 5).ok());
  // Reads and discards go on; what frees objects is that volumes are deleted.
  CHECK_EQ(*rig.read(0), 10);
  REQUIRE(rig.discard(0, limits::blocks_per_object).ok());
  CHECK_EQ(*rig.read(0), 0);
  rig.same_copies();
}

TEST_CASE("a copy that was away recovers on a full disk, and volumes can be deleted there") {
  FullRig rig(small(2));
  const auto [error, written] = rig.fill();
  CHECK_EQ(error.code(), Code::no_space);
  rig.end_server(rig.servers[1], Death::process);
  rig.world.run_for(seconds(1));
  // The others have room: what is written over meanwhile has to find a place on the full disk.
  for (uint64_t block = 0; block < written; block += write_blocks)
    REQUIRE(rig.write_many(block, 50'000 + block).ok());
  rig.heal();
  rig.same_copies();
  CHECK_EQ(*rig.read(9), 50'009);
  rig.control.detach(rig.clients[0].volume_id, rig.clients[0].id);
  rig.control.remove_volume(rig.clients[0].volume_id);
  const auto gone = [&] {
    return std::all_of(rig.servers.begin(), rig.servers.end(), [](auto& process) {
      return process.server->store(process.disks[0])->stats().blocks_used == 0;
    });
  };
  CHECK(rig.world.run_until(gone, seconds(30)));
}

TEST_CASE("a full copy recovers if what it has missed frees as much as it writes") {
  constexpr uint64_t high = 4 * limits::blocks_per_object, moved = 2 * limits::blocks_per_object;
  FullRig rig(small(2));
  uint64_t end = high;
  while (rig.write_many(end, 1 + end).ok()) end += write_blocks;
  REQUIRE_GT(end, high + moved);
  rig.end_server(rig.servers[1], Death::process);
  rig.world.run_for(seconds(1));
  // A recovery begins with the lowest object.
  REQUIRE(rig.discard(high, moved).ok());
  for (uint64_t block = 0; block < moved; block += write_blocks)
    REQUIRE(rig.write_many(block, 50'000 + block).ok());
  SUBCASE("at rest") { rig.heal(); }
  SUBCASE("while a client writes") {
    rig.start_server(rig.servers[1]);
    CHECK(rig.settles_while_writing(end - 1));
  }
  rig.same_copies();
  CHECK_EQ(*rig.read(9), 50'009);
  CHECK_EQ(*rig.read(high), 0);
}

// Two sets, led by two servers, fill the third one's disk at the same time while it does not
// answer.
TEST_CASE("what was ordered for a disk that is nearly full finds room there when a primary dies") {
  struct Open {
    Buffer data;
    bool done = false;
    Status status;
  };
  std::deque<Open> open;  // outlives the cluster, which answers all of them in the end
  ClusterOptions options = small(3);
  options.sets = 2;
  FullRig rig(std::move(options));
  const auto blocks_left = [&] {
    const store::Space space = rig.servers[2].server->store(3)->space();
    return int64_t(space.blocks_total) * int64_t{limits::fill_percent_critical} / 100 -
           int64_t(space.blocks_used);
  };
  uint64_t next = 0;
  for (; blocks_left() > 2500; next += write_blocks) REQUIRE(rig.write_many(next, 1 + next).ok());
  rig.world.run_for(seconds(2));
  rig.world.disks().stall(rig.servers[2].paths[0], milliseconds(600));
  const uint64_t end = rig.options.volume_bytes / limits::block_bytes;
  for (uint64_t block = next; block < end && open.size() < 32; block += write_blocks) {
    Open& write = open.emplace_back();
    write.data = Buffer::allocate(write_blocks * limits::block_bytes);
    for (uint64_t i = 0; i < write_blocks; ++i)
      encode_stamp(write.data.mutable_bytes().subspan(i * limits::block_bytes, limits::block_bytes),
                   {rig.clients[0].volume_id, block + i}, 1 + block + i);
    rig.clients[0].volume->write(
        block * limits::block_bytes, write.data.bytes(),
        [&write](Status status) { write.status = std::move(status), write.done = true; });
  }
  rig.world.run_for(milliseconds(300));
  rig.end_server(rig.servers[0], Death::process);
  const auto all_done = [&] {
    return std::all_of(open.begin(), open.end(), [](const Open& write) { return write.done; });
  };
  CHECK(rig.world.run_until(all_done, seconds(60)));
  for (const Open& write : open)
    CHECK((!write.done || write.status.ok() || write.status.error().code() == Code::no_space));
  CHECK(std::any_of(open.begin(), open.end(), [](const Open& write) { return write.status.ok(); }));
  CHECK_EQ(*rig.read(7), 8);
  rig.heal();
  rig.same_copies();
}

}  // namespace
}  // namespace sp::sim
