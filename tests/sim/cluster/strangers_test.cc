// Disks that are not what they say, and a state of another day: nothing of them is served, they are
// named, and everything goes on once the right thing is in its place again.
#include <doctest/doctest.h>

#include <string>

#include "stage.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;
using Death = io::SimHost::Death;

void end_all(Cluster& cluster) {
  for (auto& node : cluster.nodes) cluster.end_node(node, Death::power);
}

void start_all(Cluster& cluster) {
  for (auto& node : cluster.nodes) cluster.start_node(node);
}

size_t served(Cluster& cluster) {
  size_t count = 0;
  for (auto& node : cluster.nodes)
    if (node.server && node.server->server)
      node.server->server->each_served([&](SetId) { ++count; });
  return count;
}

std::vector<wire::Stranger> strangers(Cluster& cluster, NodeId node) {
  return cluster.node(node).server->server->make_report().news.strangers;
}

void copy_disk(Cluster& cluster, const std::string& from, const std::string& to) {
  auto& disks = cluster.world.disks();
  const uint64_t size = disks.size_bytes(from);
  REQUIRE(disks.add(to, size).ok());
  Buffer piece = Buffer::allocate(1 << 20);
  for (uint64_t at = 0; at < size; at += piece.size()) {
    const MutableBytes part =
        piece.mutable_bytes().first(std::min<uint64_t>(piece.size(), size - at));
    disks.peek(from, at, part);
    disks.poke(to, at, part);
  }
}

void check_at_rest(Cluster& cluster) {
  bool settled = false;
  for (const auto until = cluster.world.now() + 30s; !settled && cluster.world.now() < until;) {
    cluster.tend();
    run(cluster, 10ms);
    settled = cluster.unsettled().empty();
  }
  CHECK_MESSAGE(settled, cluster.unsettled());
  run(cluster, 2s);
  CHECK_EQ(cluster.history.check().value_or(""), "");
  for (auto& client : cluster.clients) cluster.end_client(client, Death::process);
  run(cluster, 2s);
  CHECK_EQ(cluster.compare_copies(), "");
}

// The logs and snapshots of all beacons change places with what they were.
void change_days(Cluster& cluster) {
  auto& disks = cluster.world.disks();
  for (const auto& node : cluster.nodes)
    for (const std::string name : {"/log", "/snapshot"}) {
      const std::string path = name + std::to_string(node.id);
      if (disks.exists("/old" + path)) REQUIRE(disks.swap(path, "/old" + path).ok());
    }
}

}  // namespace

TEST_CASE("a drive that appears after its server has started is used") {
  Cluster cluster(5, one_volume());
  REQUIRE_EQ(cluster.start(), "");
  run(cluster, 2s);
  end_all(cluster);
  auto& disks = cluster.world.disks();
  copy_disk(cluster, "/disk1", "/away");
  disks.remove("/disk1");
  start_all(cluster);
  run(cluster, 8s);
  REQUIRE_EQ(strangers(cluster, 1).size(), 1);
  copy_disk(cluster, "/away", "/disk1");
  run(cluster, 8s);
  CHECK(strangers(cluster, 1).empty());
  REQUIRE(cluster.newest_map()->disks.at(1).up);
  check_at_rest(cluster);
}

TEST_CASE("no disk serves under a state of an older day, and all do once the newest is back") {
  Cluster cluster(5, one_volume());
  REQUIRE_EQ(cluster.start(), "");
  run(cluster, 2s);
  end_all(cluster);
  for (const auto& node : cluster.nodes)
    for (const std::string name : {"/log", "/snapshot"}) {
      const std::string path = name + std::to_string(node.id);
      if (cluster.world.disks().exists(path)) copy_disk(cluster, path, "/old" + path);
    }
  start_all(cluster);
  run(cluster, 4s);
  end_all(cluster);
  change_days(cluster);
  start_all(cluster);
  for (int i = 0; i < 600; ++i) {  // without the usual checks: an index has another state now
    cluster.world.run_for(10ms);
    REQUIRE_EQ(served(cluster), 0);
  }
  for (const NodeId node : {1, 2, 3}) {
    const auto found = strangers(cluster, node);
    REQUIRE_EQ(found.size(), 1);
    CHECK(found[0].kind == wire::StrangerKind::newer_state);
  }
  end_all(cluster);
  change_days(cluster);
  start_all(cluster);
  check_at_rest(cluster);
}

TEST_CASE("servers that run on serve nothing under a state of an older day") {
  Cluster cluster(8, one_volume());
  REQUIRE_EQ(cluster.start(), "");
  run(cluster, 2s);
  const auto end_beacons = [&] {
    for (auto& node : cluster.nodes) cluster.end_beacon(node, Death::power);
  };
  const auto start_beacons = [&] {
    for (auto& node : cluster.nodes) cluster.start_beacon(node);
  };
  end_beacons();
  for (const auto& node : cluster.nodes)
    for (const std::string name : {"/log", "/snapshot"}) {
      const std::string path = name + std::to_string(node.id);
      if (cluster.world.disks().exists(path)) copy_disk(cluster, path, "/old" + path);
    }
  start_beacons();
  run(cluster, 4s);
  end_beacons();
  change_days(cluster);
  cluster.world.run_for(1s);  // leases end
  start_beacons();
  for (int i = 0; i < 600; ++i) {
    cluster.world.run_for(10ms);
    REQUIRE_EQ(served(cluster), 0);
  }
  end_beacons();
  change_days(cluster);
  start_beacons();
  check_at_rest(cluster);
}

TEST_CASE("disks of an earlier life of the cluster are not used by the next one") {
  Cluster cluster(6, one_volume());
  REQUIRE_EQ(cluster.start(), "");
  run(cluster, 2s);
  end_all(cluster);
  for (const auto& node : cluster.nodes)
    for (const std::string name : {"/log", "/snapshot"}) {
      const std::string path = name + std::to_string(node.id);
      if (cluster.world.disks().exists(path)) cluster.world.disks().remove(path);
    }
  for (auto& node : cluster.nodes) {
    cluster.start_beacon(node, node.id == 1);
    if (node.server) cluster.start_server(node);
  }
  run(cluster, 8s);
  REQUIRE(cluster.newest_map() != nullptr);
  CHECK(cluster.newest_map()->disks.empty());
  for (const NodeId node : {1, 2, 3}) {
    const auto found = strangers(cluster, node);
    REQUIRE_EQ(found.size(), 1);
    CHECK(found[0].kind == wire::StrangerKind::other_life);
  }
}

TEST_CASE("the copy of a disk that is up takes nothing from it, on its own server and elsewhere") {
  for (const NodeId where : {1, 3}) {
    CAPTURE(where);
    Cluster cluster(7, one_volume());
    REQUIRE_EQ(cluster.start(), "");
    run(cluster, 1s);
    cluster.end_server(cluster.nodes[2], Death::power);
    copy_disk(cluster, "/disk3", "/copy");
    cluster.start_server(cluster.nodes[2]);
    run(cluster, 2s);
    auto& node = cluster.node(where);
    cluster.end_server(node, Death::power);
    node.server->paths.insert(node.server->paths.begin(), "/copy");  // it is opened first
    cluster.start_server(node);
    run(cluster, 5s);
    const map::Disk& row = cluster.newest_map()->disks.at(3);
    CHECK(row.up);
    CHECK_EQ(row.server.node, 3);
    CHECK_EQ(row.device, "/disk3");
    const auto found = strangers(cluster, where);
    REQUIRE_EQ(found.size(), 1);
    CHECK(found[0].kind == wire::StrangerKind::twice);
    CHECK_EQ(found[0].device, "/copy");
    cluster.end_server(node, Death::power);
    node.server->paths.erase(node.server->paths.begin());
    cluster.start_server(node);
    check_at_rest(cluster);
  }
}

}  // namespace sp::sim
