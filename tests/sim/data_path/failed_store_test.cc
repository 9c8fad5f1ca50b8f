// A store that has failed ignores decisions, so its index falls behind the set.
#include "rig.h"

namespace sp::sim {

TEST_CASE("a primary whose store has just failed does not say which blocks exist") {
  // The server gives the disk up at its next tick. Some of these runs end before that tick.
  for (const int start_ms : {0, 15, 30, 45}) {
    CAPTURE(start_ms);
    Rig rig(quiet());
    REQUIRE(rig.write(1, 11).ok());
    rig.world.run_for(milliseconds(start_ms));
    client::Volume& volume = *rig.clients[0].volume;
    const std::vector<std::byte> content(limits::block_bytes, std::byte{1});
    Status outcome;
    bool done = false;
    const auto note = [&](Status status) {
      outcome = std::move(status);
      done = true;
    };

    // Block 0 is durable on the primary, and is decided after a checkpoint has failed there.
    rig.world.disks().stall(rig.servers[1].paths[0], milliseconds(10));
    volume.write(0, content, note);
    rig.world.run_for(milliseconds(5));
    rig.world.disks().fail_next(rig.servers[0].paths[0], io::SimDisks::Kind::write);
    rig.servers[0].server->store(rig.servers[0].disks[0])->checkpoint([](const Status&) {});
    REQUIRE(rig.end_of(outcome, done).ok());

    client::ObjectBlocks blocks;
    done = false;
    volume.look_up(0, 0, blocks, note);
    REQUIRE(rig.end_of(outcome, done).ok());
    CHECK(blocks.content.test(0));
  }
}

TEST_CASE("a disk that fails beside the primary's just after an activation is not called full") {
  ClusterOptions options = quiet();
  options.disks_per_server = 2;
  options.control.slow_change = 0;
  Rig rig(options);
  ServerProcess& server = rig.servers[0];
  const SetId set{rig.group, 0};
  const std::vector<DiskId> target{server.disks[0], server.disks[1], rig.servers[1].disks[0]};
  rig.control.retarget(set, target);
  const map::DiskSet& row = rig.control.map().sets.at(set);
  REQUIRE(rig.world.run_until(
      [&] { return row.activated && std::ranges::is_permutation(row.acting, target); },
      seconds(30)));
  REQUIRE(rig.write(0, 10).ok());

  // The server gives the disk up at its next tick, but the map learns that later.
  rig.control.set_quorum(false);
  rig.world.at(milliseconds(200), [&] { rig.control.set_quorum(true); });
  rig.world.disks().fail_next(server.paths[1], io::SimDisks::Kind::write);
  server.server->store(server.disks[1])->checkpoint([](const Status&) {});
  rig.world.run_for(milliseconds(60));
  const Status written = rig.write(1, 11);
  CHECK_EQ(written.ok() ? "" : written.error().message(), "");
}

}  // namespace sp::sim
