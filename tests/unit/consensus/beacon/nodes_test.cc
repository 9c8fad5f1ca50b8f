// Nodes that join and leave a cluster of beacons, and versions beside each other.
#include "cluster.h"

using namespace sp;
using namespace sp::test;

namespace {

constexpr Versions older{.protocol_newest = 12, .feature_level_newest = 11};

struct Nodes : Cluster {
  explicit Nodes(uint32_t count) : Cluster(count) {
    form();
    mgmt = &add_service(ServiceKind::mgmt, 1);
  }
  std::string refusal(const map::Command& what) {
    const auto result = command(*mgmt, what);
    return result.ok() ? "" : result.error().message();
  }
  uint32_t voters() { return leader() == 0 ? 0 : view(leader()).voters; }
  Service* mgmt = nullptr;
};

}  // namespace

TEST_CASE("a node that is added joins without a change on the others, and votes") {
  Nodes cluster(3);
  const auto rows = cluster.rows;
  const map::Node fourth{4, "node4", "", true, false, "10.0.0.4:4100"};
  cluster.rows.push_back(fourth);
  cluster.add_node(4);
  cluster.start(4);
  cluster.world.run_for(3s);
  CHECK_EQ(cluster.map(1).nodes.size(), 3);
  CHECK_EQ(cluster.refusal(map::AddNode{fourth}), "");
  CHECK(cluster.run_until([&] { return cluster.voters() == 4 && cluster.view(4).voter; }, 10s));
}

TEST_CASE("a leader that is removed hands over, leaves the voters, finds out, and stays out") {
  Nodes cluster(3);
  REQUIRE_EQ(cluster.map(1).cluster.feature_level, Versions().feature_level_newest);
  // Management is on node 1.
  if (cluster.leader() == 1) {
    CHECK_EQ(cluster.refusal(map::SetNodeVoting{1, false}), "");
    REQUIRE(cluster.run_until([&] { return cluster.leader() > 1 && cluster.voters() == 2; }, 10s));
    CHECK_EQ(cluster.refusal(map::SetNodeVoting{1, true}), "");
    REQUIRE(cluster.run_until([&] { return cluster.voters() == 3; }, 10s));
  }
  const NodeId leaves = cluster.leader();
  CHECK_EQ(cluster.refusal(map::RemoveNode{leaves}), "");
  auto& node = *cluster.nodes.at(leaves);
  CHECK(cluster.run_until([&] { return !node.failure.empty(); }, 10s));
  CHECK(node.failure.find("was removed from the cluster") != std::string::npos);
  CHECK(
      cluster.run_until([&] { return cluster.leader() != leaves && cluster.voters() == 2; }, 10s));
  // It comes again, and the leader's sp.toml still lists it.
  cluster.kill(leaves);
  node.failure.clear();
  cluster.restart(leaves);
  CHECK(cluster.run_until([&] { return !node.failure.empty(); }, 20s));
  CHECK_EQ(cluster.map(cluster.leader()).nodes.size(), 2);
  // With its old log it is taken in again.
  map::Node row = cluster.rows[leaves - 1u];
  CHECK_EQ(cluster.refusal(map::AddNode{row}), "");
  cluster.kill(leaves);
  cluster.restart(leaves);
  CHECK(cluster.run_until([&] { return cluster.voters() == 3; }, 20s));
}

TEST_CASE("a voter does not leave when too few of the others answer") {
  Nodes cluster(4);
  const NodeId leader = cluster.leader();
  NodeId dead = 0, leaves = 0;
  for (NodeId id = 2; id <= 4; ++id) {
    if (id == leader) continue;
    (dead == 0 ? dead : leaves) = id;
  }
  cluster.kill(dead);
  REQUIRE(cluster.run_until([&] { return !cluster.map(1).nodes.at(dead).up; }, 10s));
  // Of the three others two answer: enough.
  CHECK_EQ(cluster.refusal(map::SetNodeVoting{leaves, false}), "");
  REQUIRE(cluster.run_until([&] { return cluster.voters() == 3; }, 10s));
  // Of the two others only one.
  const std::string why = cluster.refusal(map::SetNodeVoting{cluster.leader(), false});
  CHECK_MESSAGE(why.find("no quorum: of the 2 others that vote only 1 answer") != std::string::npos,
                why);
  // The dead one may go.
  CHECK_EQ(cluster.refusal(map::RemoveNode{dead}), "");
  CHECK(cluster.run_until([&] { return cluster.voters() == 2; }, 10s));
}

TEST_CASE("a node that is down gets its vote only when it is back") {
  Nodes cluster(2);
  REQUIRE_EQ(cluster.refusal(map::SetNodeVoting{2, false}), "");
  REQUIRE(cluster.run_until([&] { return cluster.leader() == 1 && cluster.voters() == 1; }, 10s));
  cluster.world.run_for(3s);
  cluster.kill(2);
  cluster.world.run_for(3s);
  REQUIRE_EQ(cluster.refusal(map::SetNodeVoting{2, true}), "");
  cluster.world.run_for(5s);
  CHECK_EQ(cluster.voters(), 1);
  cluster.restart(2);
  CHECK(cluster.run_until([&] { return cluster.voters() == 2; }, 10s));
}

TEST_CASE("a voter does not leave the group to one whose beacon has just ended") {
  Cluster cluster(3);
  cluster.form();
  const NodeId leader = cluster.leader(), leaves = leader % 3 + 1, ends = leaves % 3 + 1;
  auto& mgmt = cluster.add_service(ServiceKind::mgmt, leader);
  REQUIRE(cluster.command(mgmt, map::CreateBucket{"before"}).ok());
  const map::SetNodeVoting leave{leaves, false};
  SUBCASE("before it is asked for") {
    cluster.kill(ends);
    cluster.world.run_for(50ms);
    CHECK_FALSE(cluster.command(mgmt, leave).ok());
  }
  SUBCASE("between the agreement and the change of the group") {
    REQUIRE(cluster.command(mgmt, leave).ok());
    REQUIRE_EQ(cluster.view(leader).voters, 3);
    cluster.kill(ends);
  }
  SUBCASE("behind a cut that the leader has not noticed yet") {
    cluster.world.net().partition({ip_of(ends)});
    cluster.kill(ends, io::SimHost::Death::silent);
    REQUIRE(cluster.command(mgmt, leave).ok());
    cluster.world.run_for(500ms);
    CHECK_EQ(cluster.view(leader).voters, 3);
    cluster.world.net().heal();
  }
  cluster.world.run_for(3s);
  // It comes back without its log: were it one of two that vote, nobody would ever lead again.
  cluster.world.disks().wipe("log" + std::to_string(ends));
  cluster.world.disks().wipe("snapshot" + std::to_string(ends));
  cluster.restart(ends);
  const uint32_t voters = cluster.map(leader).nodes.at(leaves).voting ? 3 : 2;
  CHECK(cluster.run_until(
      [&] {
        return cluster.leader() != 0 && cluster.nodes.at(ends)->beacon->map() &&
               cluster.view(ends).voter && cluster.view(cluster.leader()).voters == voters;
      },
      30s));
}

TEST_CASE("the feature level waits for the last older node, which then knows it") {
  Cluster cluster(3);
  for (NodeId id = 1; id <= 3; ++id) cluster.versions[id] = older;
  cluster.start_all();
  REQUIRE(cluster.run_until([&] { return cluster.formed() && cluster.leader() != 0; }, 30s));
  auto& mgmt = cluster.add_service(ServiceKind::mgmt, 1);
  const auto level = [&] { return cluster.map(1).cluster.feature_level; };
  CHECK_EQ(level(), 11);
  for (NodeId id = 1; id <= 3; ++id) {
    std::string why;
    for (int i = 0; i < 20 && why.find("levels up to 11 only") == std::string::npos; ++i) {
      const auto raised = cluster.command(mgmt, map::RaiseFeatureLevel{12});
      REQUIRE_FALSE(raised.ok());
      why = raised.error().message();
      cluster.world.run_for(200ms);
    }
    CHECK_MESSAGE(why.find("levels up to 11 only") != std::string::npos, why);
    const auto early = cluster.command(mgmt, map::NoteOutage{1});
    CHECK_FALSE(early.ok());
    cluster.versions[id] = {};
    cluster.kill(id);
    cluster.restart(id);
    REQUIRE(cluster.run_until(
        [&] { return cluster.formed() && cluster.leader() != 0 && mgmt.leased(); }, 30s));
  }
  REQUIRE(cluster.run_until([&] { return cluster.command(mgmt, map::RaiseFeatureLevel{12}).ok(); },
                            20s));
  CHECK(cluster.run_until([&] { return level() == 12; }, 5s));
  // Back to the older version: it says why not.
  cluster.versions[3] = older;
  cluster.kill(3);
  cluster.restart(3);
  CHECK(cluster.run_until([&] { return !cluster.nodes.at(3)->failure.empty(); }, 20s));
  CHECK(cluster.nodes.at(3)->failure.find("upgrade this node") != std::string::npos);
}

TEST_CASE("a service that does not know the cluster's feature level is not taken") {
  Nodes cluster(1);
  cluster.service_versions = older;
  auto& server = cluster.add_service(ServiceKind::server, 1);
  CHECK_FALSE(cluster.run_until([&] { return server.leased(); }, 5s));
  CHECK_FALSE(cluster.up_at(1, server.id));
  cluster.service_versions = {};
  cluster.kill_service(server);
  server.host->restart();
  cluster.start_service(server);
  CHECK(cluster.run_until([&] { return server.leased(); }, 5s));
}

TEST_CASE("a node that knows the leader by the agreed map alone finds it again after a restart") {
  Nodes cluster(3);
  const map::Node fourth{4, "node4", "", true, false, "10.0.0.4:4100"};
  cluster.rows.push_back(fourth);
  cluster.add_node(4);
  cluster.start(4);
  cluster.rows.pop_back();
  CHECK_EQ(cluster.refusal(map::AddNode{fourth}), "");
  REQUIRE(cluster.run_until([&] { return cluster.view(4).voter; }, 10s));
  while (cluster.leader() != 4) {
    const NodeId leads = cluster.leader();
    if (leads != 0) cluster.kill(leads);
    REQUIRE(cluster.run_until([&] { return cluster.leader() != 0; }, 10s));
    if (leads != 0) cluster.restart(leads);
    cluster.world.run_for(2s);
  }
  cluster.kill(2);
  cluster.restart(2);
  CHECK(cluster.run_until([&] { return cluster.view(2).leader == 4; }, 10s));
}

TEST_CASE("services find their beacon after it has restarted with another address") {
  Nodes cluster(3);
  const Cluster::Service& server = cluster.add_service(ServiceKind::server, 3);
  REQUIRE(cluster.run_until([&] { return server.leased(); }, 10s));
  cluster.world.net().assign_address(ip_of(3), "10.0.0.33");
  cluster.rows[2].address = "10.0.0.33:4100";
  cluster.kill(3);
  cluster.world.run_for(5s);
  REQUIRE(!server.leased());
  cluster.restart(3);
  CHECK(cluster.run_until([&] { return server.leased(); }, 30s));
  CHECK(cluster.run_until([&] { return cluster.map(1).nodes.at(3).address == "10.0.0.33:4100"; },
                          30s));

  cluster.world.run_for(5s);
  cluster.kill(3);
  cluster.world.run_for(5s);
  cluster.restart(3);
  CHECK(cluster.run_until([&] { return server.leased(); }, 30s));
}

TEST_CASE("services find their beacon at an address that its snapshot does not have") {
  Cluster cluster(3);
  cluster.entries_kept = 5;
  cluster.form();
  auto& mgmt = cluster.add_service(ServiceKind::mgmt, 1);
  const Cluster::Service& server = cluster.add_service(ServiceKind::server, 3);
  REQUIRE(cluster.run_until([&] { return server.leased(); }, 10s));
  const auto is_found_at = [&](const std::string& ip) {
    cluster.world.net().assign_address(ip_of(3), ip);
    cluster.rows[2].address = ip + ":4100";
    cluster.kill(3);
    cluster.world.run_for(5s);
    cluster.restart(3);
    cluster.world.run_for(30s);
    return server.leased();
  };
  REQUIRE(is_found_at("10.0.0.33"));
  for (int i = 0; i < 20; ++i)
    REQUIRE(cluster.command(mgmt, map::CreateBucket{"b" + std::to_string(i)}).ok());
  cluster.world.run_for(5s);
  cluster.entries_kept = 10'000;
  REQUIRE(is_found_at("10.0.0.34"));
  cluster.world.net().release_address("10.0.0.33");
  CHECK(is_found_at("10.0.0.35"));
}

TEST_CASE("a node that is removed and added with another address keeps that one") {
  Nodes cluster(4);
  const NodeId replaced = cluster.leader() == 4 ? 3 : 4;
  cluster.world.run_for(3s);
  CHECK_EQ(cluster.refusal(map::RemoveNode{replaced}), "");
  cluster.world.run_for(3s);
  cluster.kill(replaced);
  cluster.world.run_for(3s);
  map::Node row = cluster.rows[replaced - 1u];
  row.address = "10.0.0.44:4100";
  CHECK_EQ(cluster.refusal(map::AddNode{row}), "");
  cluster.world.run_for(5s);
  CHECK_EQ(cluster.map(1).nodes.at(replaced).address, row.address);
}
