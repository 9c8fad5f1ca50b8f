// Small requests pass large ones, and a rebuild on hard disks gives way to both. The times are
// those of the simulated drives and links.
#include <algorithm>

#include "rig.h"

namespace sp::sim {
namespace {

// Keeps so many writes of 1 MiB open at a volume.
struct LargeWrites {
  LargeWrites(client::Volume& to, uint32_t depth) : volume(to) {
    std::ranges::fill(data.mutable_bytes(), std::byte{1});
    for (uint32_t lane = 0; lane < depth; ++lane) write(lane);
  }
  void write(uint32_t lane) {
    volume.write(uint64_t{lane + 1} << 20, data.bytes(),
                 lifetime.guard([this, lane](const Status&) {
                   ++ended;
                   write(lane);
                 }));
  }
  client::Volume& volume;
  Buffer data = Buffer::allocate(1 << 20);
  uint32_t ended = 0;
  Lifetime lifetime;
};

io::Duration median_of_small_writes(Rig& rig, size_t client, uint32_t count) {
  std::vector<io::Duration> times;
  for (uint32_t nth = 0; nth < count; ++nth) {
    const io::Instant begun = rig.world.now();
    REQUIRE(rig.write(nth % 16, nth + 1, client).ok());
    times.push_back(rig.world.now() - begun);
  }
  std::ranges::sort(times);
  return times[times.size() / 2];
}

ClusterOptions with_slow_drives() {
  ClusterOptions options = quiet();
  options.clients = 2;
  options.disk_bytes = 64 << 20;
  options.world.disk.bytes_per_second = 100e6;
  options.world.disk.command_time = std::chrono::microseconds(10);
  options.world.disk.tail_probability = 0;
  return options;
}

TEST_CASE("bulk: a small write waits for a small part of the large ones, also of another client") {
  for (const size_t client : {0, 1}) {
    CAPTURE(client);
    Rig rig(with_slow_drives());
    LargeWrites large(*rig.clients[0].volume, 8);  // 84 ms of a drive
    rig.world.run_for(milliseconds(300));
    const double alone = large.ended / 0.3;
    median_of_small_writes(rig, client, 4);
    const io::Instant begun = rig.world.now();
    large.ended = 0;
    CHECK_LT(median_of_small_writes(rig, client, 60), milliseconds(8));
    CHECK_GT(large.ended / std::chrono::duration<double>(rig.world.now() - begun).count(),
             0.8 * alone);
  }
}

TEST_CASE("bulk: the window grows until a long way is full") {
  ClusterOptions options = quiet();
  options.disk_bytes = 64 << 20;
  options.world.net.delay_base = milliseconds(5);
  Rig rig(std::move(options));
  LargeWrites large(*rig.clients[0].volume, 2);
  rig.world.run_for(milliseconds(500));
  const double alone = large.ended / 0.5;
  median_of_small_writes(rig, 0, 40);
  const io::Instant begun = rig.world.now();
  large.ended = 0;
  median_of_small_writes(rig, 0, 20);
  CHECK_GT(large.ended / std::chrono::duration<double>(rig.world.now() - begun).count(),
           0.9 * alone);
}

TEST_CASE("bulk: large writes to a set that cannot answer do not stop those to another") {
  ClusterOptions options = quiet();
  options.disks_per_server = 2;
  options.sets = 8;
  options.copies = options.min_copies = 1;
  options.volume_bytes = 24 << 20;
  Rig rig(std::move(options));
  REQUIRE(rig.write(0, 1).ok());
  rig.world.disks().stall(rig.servers[0].paths[0], milliseconds(900));
  const Buffer data = Buffer::allocate(1 << 20);
  std::ranges::fill(data.mutable_bytes(), std::byte{1});
  uint32_t ended = 0;
  for (uint64_t object = 0; object < 6; ++object)
    rig.clients[0].volume->write(object * limits::object_bytes, data.bytes(),
                                 [&ended](const Status&) { ++ended; });
  rig.world.run_for(milliseconds(800));
  CHECK_GE(ended, 4);
  CHECK_LT(ended, 6);
}

TEST_CASE("a rebuild on hard disks leaves them to the clients half of the time") {
  ClusterOptions options = with_slow_drives();
  options.hard_disks = true;
  options.sets = 8;
  options.volume_bytes = 40 << 20;
  Rig rig(std::move(options));
  const Buffer data = Buffer::allocate(4 << 20);
  std::ranges::fill(data.mutable_bytes(), std::byte{1});
  uint32_t ended = 0;
  for (uint64_t object = 1; object < 10; ++object)
    rig.clients[0].volume->write(object * limits::object_bytes, data.bytes(),
                                 [&ended](const Status&) { ++ended; });
  rig.end_server(rig.servers[2], Death::power);
  REQUIRE(rig.world.run_until([&] { return ended == 9; }, seconds(30)));
  rig.start_server(rig.servers[2]);
  io::Duration longest{};
  for (uint64_t nth = 1; !rig.settled(); ++nth) {
    const io::Instant begun = rig.world.now();
    REQUIRE(rig.write(0, nth).ok());
    if (rig.sum(&serve::Counters::bytes_recovered) > 0)
      longest = std::max(longest, rig.world.now() - begun);
  }
  CHECK_LT(longest, milliseconds(40));
  rig.same_copies();
}

}  // namespace
}  // namespace sp::sim
