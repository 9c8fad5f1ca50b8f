// Clients that run on while the agreed state is lost and rebuilt from the disks.
#include <doctest/doctest.h>

#include "sim/fault/rebirth.h"
#include "stage.h"
#include "storage/serve/strangers.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

void end_servers(Cluster& cluster) {
  for (auto& node : cluster.nodes) cluster.end_server(node, Cluster::Death::power);
}

void end_beacons(Cluster& cluster) {
  for (auto& node : cluster.nodes) cluster.end_beacon(node, Cluster::Death::power);
}

const map::Map& map_of_writer(Cluster& cluster) {
  return cluster.holder_of(cluster.volumes.front())->attached->member().map();
}

}  // namespace

TEST_CASE("a client that has seen the servers go down works on under the rebuilt state") {
  Cluster cluster(21, one_volume());
  REQUIRE_EQ(cluster.start(), "");
  run(cluster, 2s);
  const uint64_t on_disks = cluster.newest_map()->index;
  end_servers(cluster);
  run(cluster, 2s);
  REQUIRE_GT(map_of_writer(cluster).index, on_disks);
  end_beacons(cluster);
  const uint64_t done_before = cluster.operations();

  REQUIRE_EQ(rebuild_stopped(cluster, 77), "");
  run(cluster, 10s);
  CHECK_EQ(map_of_writer(cluster).cluster.incarnation, 2);
  CHECK_FALSE(cluster.holder_of(cluster.volumes.front())->fenced);
  CHECK_GT(cluster.operations(), done_before + 50);
}

// Newer disks keep the state, and would refuse one that is so old.
TEST_CASE("a saved state from several epochs ago serves what older disks have taken since") {
  Cluster cluster(24, one_volume());
  for (auto& node : cluster.nodes)
    if (node.server) node.server->versions.disk_minor_newest = 0;
  REQUIRE_EQ(cluster.start(), "");
  const map::Map saved = *cluster.newest_map();
  for (auto& node : cluster.nodes) {
    cluster.end_server(node, Cluster::Death::process);
    run(cluster, 1s);
    cluster.start_server(node);
    run(cluster, 2s);
  }
  for (const auto& [id, set] : cluster.newest_map()->sets)
    REQUIRE_GE(set.epoch, saved.sets.at(id).epoch + 4);
  end_servers(cluster);
  end_beacons(cluster);
  const uint64_t done_before = cluster.operations();

  REQUIRE_EQ(rebuild_stopped(cluster, 77, &saved), "");
  run(cluster, 10s);
  CHECK_GT(cluster.operations(), done_before + 50);
  cluster.stop_work();
  run(cluster, 2s);
  REQUIRE_EQ(cluster.unsettled(), "");
  CHECK_EQ(cluster.compare_copies(), "");
}

TEST_CASE("a disk that has made a split which the state lacks waits for that split") {
  Cluster cluster(23, one_volume());
  REQUIRE_EQ(cluster.start(), "");
  map::Map map = *cluster.newest_map();
  map::AllocationGroup& group = map.groups.begin()->second;
  const auto count = static_cast<uint16_t>(group.set_count);
  const map::Disk& row = map.disks.begin()->second;
  serve::DiskIdentity disk{.id = row.id, .uuid = row.uuid, .mark = mark_of(map)};
  disk.splits[group.id].note({group.id, 0}, {count, static_cast<uint16_t>(2 * count)});
  const auto stranger = serve::judge(map, disk);
  CHECK((stranger && stranger->kind == wire::StrangerKind::newer_state));
  ++group.set_count;
  CHECK_FALSE(serve::judge(map, disk).has_value());
}

TEST_CASE("a client does not take a state from several leaders ago, and asks for it seldom") {
  Cluster cluster(22, one_volume());
  REQUIRE_EQ(cluster.start(), "");
  const map::Map saved = *cluster.newest_map();
  REQUIRE_EQ(cluster.call_now(Management::post("VolumeSnapshot/volume1", "{}")), "");
  for (int leader = 0; leader < 4; ++leader) {
    end_beacons(cluster);
    for (auto& node : cluster.nodes) cluster.start_beacon(node);
    run(cluster, 4s);
  }
  end_servers(cluster);
  end_beacons(cluster);

  REQUIRE_EQ(rebuild_stopped(cluster, 77, &saved), "");
  run(cluster, 6s);
  REQUIRE_EQ(cluster.newest_map()->cluster.incarnation, 2);
  REQUIRE_LT(mark_of(*cluster.newest_map()).era, mark_of(map_of_writer(cluster)).era);
  const uint64_t index = cluster.newest_map()->index;
  run(cluster, 5s);
  CHECK_EQ(map_of_writer(cluster).cluster.incarnation, 1);
  CHECK_LT(cluster.newest_map()->index - index, 100);
}

}  // namespace sp::sim
