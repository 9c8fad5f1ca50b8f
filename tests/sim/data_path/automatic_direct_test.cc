// The setting "auto" of direct writes, and the late lists of a busy primary.
#include "direct_rig.h"

namespace sp::sim {
namespace {

ClusterOptions automatic_direct() {
  ClusterOptions options = DirectRig::direct();
  options.shortcuts.direct_writes = DirectWrites::automatic;
  return options;
}

// Sends `depth` writes at a time. Returns the share of the writes that were direct, in percent.
uint64_t direct_percent(Rig& rig, uint64_t depth = 1, uint64_t blocks = 1,
                        io::Duration pause = {}) {
  constexpr uint64_t rounds = 40;
  const std::vector<std::byte> data(blocks * limits::block_bytes, std::byte{1});
  const uint64_t before = rig.sum(&serve::Counters::direct_writes);
  for (uint64_t round = 0; round < rounds; ++round) {
    uint64_t done = 0;
    for (uint64_t i = 0; i < depth; ++i)
      rig.clients[0].volume->write(i * data.size(), data,
                                   [&done](const Status& status) { done += status.ok() ? 1 : 0; });
    REQUIRE(rig.world.run_until([&] { return done == depth; }, seconds(10)));
    rig.world.run_for(pause);
  }
  return (rig.sum(&serve::Counters::direct_writes) - before) * 100 / (rounds * depth);
}

TEST_CASE("auto: a set that is written seldom gets no grant") {
  Rig rig(automatic_direct());
  CHECK_EQ(direct_percent(rig, 1, 1, milliseconds(1100)), 0);
  CHECK_GT(direct_percent(rig, 1, 1, milliseconds(900)), 80);
}

TEST_CASE("auto: writes are direct only while the set can lose a copy") {
  DirectRig rig(automatic_direct());
  rig.kill({DirectRig::third});
  CHECK_EQ(direct_percent(rig), 0);
  rig.heal();
  rig.get_grant();
  CHECK_EQ(direct_percent(rig), 100);
}

TEST_CASE("auto: two copies take direct writes only if one is enough") {
  for (const uint8_t min_copies : {uint8_t{1}, uint8_t{2}}) {
    ClusterOptions options = automatic_direct();
    options.copies = 2;
    options.min_copies = min_copies;
    Rig rig(options);
    CHECK_EQ(direct_percent(rig) > 0, min_copies == 1);
  }
}

TEST_CASE("auto: the larger the writes, the fewer may be open") {
  DirectRig rig(automatic_direct());
  CHECK_EQ(direct_percent(rig, 1, 8), 100);
  CHECK_EQ(direct_percent(rig, 4, 4), 100);
  CHECK_LT(direct_percent(rig, 8, 4), 5);
  CHECK_EQ(direct_percent(rig, 32, 1), 100);
  CHECK_LT(direct_percent(rig, 60, 1), 5);
}

TEST_CASE("auto: rotational disks take direct writes only if they are quick") {
  ClusterOptions options = automatic_direct();
  options.hard_disks = true;
  DirectRig rig(options);
  CHECK_EQ(direct_percent(rig), 100);
  for (const ServerProcess& server : rig.servers)
    rig.world.disks().set_options(server.paths[0], {.latency_base = milliseconds(8)});
  CHECK_LT(direct_percent(rig), 15);
}

TEST_CASE("late lists: a quiet primary tells after 10 ms, and a busy one after 100 ms") {
  DirectRig rig(automatic_direct());
  rig.world.run_for(milliseconds(200));
  rig.write_directly(2);
  rig.world.run_for(milliseconds(12));
  CHECK_EQ(rig.early_on(DirectRig::second), 0);
  rig.world.run_for(milliseconds(200));
  for (const uint64_t stamp : {3, 4, 5}) rig.write_directly(stamp);
  rig.world.run_for(milliseconds(90));
  CHECK_EQ(rig.early_on(DirectRig::second), 3);
  rig.world.run_for(milliseconds(25));
  CHECK(rig.undecided_on(DirectRig::second).empty());
}

TEST_CASE("late lists: many blocks end the wait, and no order overtakes its content") {
  ClusterOptions options = automatic_direct();
  options.serve.untold_blocks_max = 16;
  DirectRig rig(options);
  rig.world.net().set_extra_delay(rig.client_ip(), rig.servers[DirectRig::second].ip,
                                  milliseconds(1), {});
  for (uint64_t stamp = 2; stamp < 200; ++stamp) {
    rig.write_directly(stamp);
    REQUIRE_LE(rig.early_on(DirectRig::second), 32);
  }
}

TEST_CASE("late lists: the wait for a list does not hide a slow copy") {
  DirectRig rig(automatic_direct());
  rig.world.net().set_extra_delay(rig.servers[DirectRig::primary].ip,
                                  rig.servers[DirectRig::third].ip, milliseconds(70), {});
  const io::Instant end = rig.world.now() + seconds(20);
  while (rig.control.map().disk_serves(3) && rig.world.now() < end) {
    REQUIRE(rig.write(DirectRig::block, 2).ok());
    rig.world.run_for(milliseconds(2));
  }
  CHECK_FALSE(rig.control.map().disk_serves(3));
}

TEST_CASE("late lists: a failed server costs a writer no more than with ordinary writes") {
  const auto longest_write = [](DirectWrites setting, size_t server, bool is_killed) {
    ClusterOptions options = automatic_direct();
    options.shortcuts.direct_writes = setting;
    Rig rig(options);
    io::Duration longest{};
    for (uint64_t i = 0; i < 300; ++i) {
      if (i == 250 && is_killed) rig.end_server(rig.servers[server], Death::process);
      if (i == 250 && !is_killed) rig.servers[server].host->pause(seconds(10));
      const io::Instant begun = rig.world.now();
      REQUIRE(rig.write(i, 1).ok());
      if (i >= 250) longest = std::max(longest, rig.world.now() - begun);
    }
    return longest / milliseconds(1);
  };
  for (const size_t server : {DirectRig::primary, DirectRig::third}) {
    for (const bool is_killed : {false, true}) {
      CAPTURE(server);
      CAPTURE(is_killed);
      CHECK_LE(longest_write(DirectWrites::automatic, server, is_killed),
               longest_write(DirectWrites::off, server, is_killed) +
                   limits::server_tick / milliseconds(1));
    }
  }
}

}  // namespace
}  // namespace sp::sim
