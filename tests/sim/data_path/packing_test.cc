// When servers pack their disks.
#include "layer_rig.h"

namespace sp::sim {
namespace {

struct PackingRig : LayerRig {
  using LayerRig::LayerRig;

  void scatter(size_t client = 0, uint64_t blocks = 64) {
    for (uint64_t block = blocks; block-- > 0;) REQUIRE(write(block, 1 + block, client).ok());
  }
  uint64_t moved(size_t server = 0) {
    return servers[server].server->store(servers[server].disks[0])->pack_counts().blocks_moved;
  }
};

TEST_CASE("each copy is packed by itself, and damage that packing finds is repaired") {
  PackingRig rig;
  rig.scatter();
  rig.world.run_for(seconds(1));
  rig.corrupt(2, 17);
  rig.world.run_for(seconds(45));
  CHECK(rig.moved(0) == 64);
  CHECK(rig.moved(2) == 63);
  CHECK(rig.sum(&serve::Counters::blocks_repaired) == 1);
  CHECK(rig.servers[1].server->make_report().news.disks[0].runs_per_mib == 1);
  rig.same_copies();
}

TEST_CASE("an idle disk packs at once what a busy one leaves alone for a while") {
  for (const bool is_busy : {false, true}) {
    PackingRig rig;
    rig.scatter();
    for (int second = 0; second < 8; second++) {
      if (is_busy) REQUIRE(rig.write(500, 7).ok());
      rig.world.run_for(seconds(1));
    }
    CHECK(rig.moved() == (is_busy ? 0 : 64));
  }
}

TEST_CASE("packing pauses after a volume is removed, also across a restart") {
  ClusterOptions options = quiet();
  options.serve.pack_pause = seconds(100);
  PackingRig rig(options);
  rig.scatter(0);
  rig.scatter(1);
  for (ServerProcess& server : rig.servers)
    server.server->store(server.disks[0])->remove_volume(rig.clients[1].volume_id, {});
  rig.world.run_for(seconds(1));
  rig.end_server(rig.servers[1], Death::process);
  rig.heal();
  rig.world.run_for(seconds(90));
  CHECK(rig.moved(0) + rig.moved(1) == 0);
  rig.world.run_for(seconds(60));
  CHECK(rig.moved(0) + rig.moved(1) == 128);
}

TEST_CASE("packing stops when it has used up its allowance of writes, or is switched off") {
  for (const bool packs : {true, false}) {
    ClusterOptions options = quiet();
    options.serve.packs = packs;
    options.serve.pack_burst_blocks = 50;
    PackingRig rig(options);
    rig.scatter(0, 1024);
    rig.world.run_for(seconds(90));
    CHECK((rig.moved() > 0) == packs);
    CHECK(rig.moved() <= 256);
  }
}

}  // namespace
}  // namespace sp::sim
