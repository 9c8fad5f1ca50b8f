#include "cluster/map/target_rules.h"
#include "cluster/wire/beacon_messages.h"
#include "consensus/beacon/confinement.h"
#include "consensus/beacon/links.h"
#include "unit/consensus/beacon/cluster.h"

using namespace sp;
using namespace std::chrono_literals;

namespace {

// Three voters and a fourth node that does not vote. All have keys, and the cluster key is gone.
struct HardenedCluster : test::Cluster {
  explicit HardenedCluster(uint64_t seed = 1) : test::Cluster(4, seed) {
    for (const map::Node& row : rows) key_stores[row.id] = std::make_shared<wire::MemoryKeyStore>();
    form();
    mgmt = &add_management(1);
    REQUIRE(run_until([&] { return map(1).node_keys.size() == rows.size(); }, 5s));
    agree(map::SetNodeVoting{4, false});
    agree(map::SetSecurity{.node_keys_required = true});
    world.run_for(2s);
    key = {.is_missing = true};
  }
  void agree(const map::Command& what) {
    const auto result = command(*mgmt, what);
    REQUIRE_MESSAGE(result.ok(), (result.ok() ? "" : result.error().message()));
  }
  std::string refusal(const map::Command& what) {
    const auto result = command(*mgmt, what);
    return result.ok() ? "" : result.error().message();
  }
  const map::NodeKey& key_row(NodeId node) const { return mgmt->member->map().node_keys.at(node); }
  bool is_up(NodeId node) const { return mgmt->member->map().nodes.at(node).up; }
  bool finishes_rotation(NodeId node) {
    return run_until([&] { return !key_row(node).is_rotating; }, 20s);
  }
  wire::MemoryKeyStore invite(NodeId node) {
    wire::MemoryKeyStore ticket;
    ticket.seeds = {crypto::Key{std::byte{5}}};
    agree(map::InviteNode{node, crypto::KeyPair(ticket.seeds[0]).public_key().text(), std::nullopt,
                          mgmt->host->host().clock.wall_ms() + 10'000});
    ticket.list = wire::TrustList::of(mgmt->member->map());
    return ticket;
  }
  Service* mgmt = nullptr;
};

bool mentions(const std::string& text, const char* words) {
  return text.find(words) != std::string::npos;
}

}  // namespace

TEST_CASE("all nodes rotate their keys, and no service loses its lease") {
  HardenedCluster cluster;
  auto& server = cluster.add_service(ServiceKind::server, 2);
  REQUIRE(cluster.run_until([&] { return server.leased(); }, 5s));
  const auto before = cluster.map(1).node_keys;
  const uint64_t term = cluster.view(1).term;
  for (const auto& [node, row] : before) cluster.agree(map::RotateKey{node});
  CHECK_FALSE(
      cluster.run_until([&] { return !server.leased() || !cluster.up_at(1, server.id); }, 6s));
  for (const auto& [node, row] : before) CHECK(cluster.key_row(node).key != row.key);
  CHECK(cluster.view(1).term == term);
}

TEST_CASE("a voter that has missed a rotation still forms a quorum with the rotated node") {
  HardenedCluster cluster;
  cluster.kill(3);
  for (size_t rotation = 1; rotation < wire::own_keys_max; ++rotation) {
    cluster.agree(map::RotateKey{1});
    REQUIRE(cluster.finishes_rotation(1));
  }
  cluster.kill(2);
  cluster.restart(3);
  cluster.world.run_for(5s);
  cluster.agree(map::CreateBucket{"b"});
}

TEST_CASE("power may fail everywhere at any moment of a rotation") {
  for (const int after_ms : {0, 30, 60, 90, 120, 150, 3050, 3100, 3150, 3200, 3250, 3300}) {
    HardenedCluster cluster(after_ms + 1);
    for (NodeId node = 1; node <= 4; ++node) cluster.agree(map::RotateKey{node});
    cluster.world.run_for(std::chrono::milliseconds(after_ms));
    for (NodeId node = 1; node <= 4; ++node) cluster.kill(node, io::SimHost::Death::power);
    for (NodeId node = 1; node <= 4; ++node) cluster.restart(node);
    for (NodeId node = 1; node <= 4; ++node) CHECK(cluster.finishes_rotation(node));
    CHECK(cluster.run_until([&] { return cluster.leader() != 0 && cluster.level(); }, 10s));
  }
}

TEST_CASE("a key that cannot be stored is not enrolled") {
  HardenedCluster cluster;
  cluster.key_stores[2]->is_full = true;
  cluster.agree(map::RotateKey{2});
  CHECK_FALSE(cluster.run_until([&] { return !cluster.key_row(2).next_key.empty(); }, 6s));
  cluster.key_stores[2]->is_full = false;
  CHECK(cluster.finishes_rotation(2));
}

TEST_CASE("a revoked node is out within two seconds, and a ticket admits it once") {
  HardenedCluster cluster;
  cluster.agree(map::RevokeKey{3});
  CHECK(cluster.run_until([&] { return !cluster.is_up(3); }, 2s));
  CHECK(mentions(cluster.refusal(map::RevokeKey{2}), "no quorum"));
  const wire::MemoryKeyStore ticket = cluster.invite(3);
  CHECK_FALSE(cluster.run_until([&] { return cluster.is_up(3); }, 3s));

  *cluster.key_stores[3] = ticket;
  CHECK(cluster.finishes_rotation(3));
  CHECK(cluster.is_up(3));

  cluster.kill(3);
  *cluster.key_stores[3] = ticket;
  cluster.restart(3);
  cluster.world.run_for(5s);
  CHECK_FALSE(cluster.is_up(3));
}

TEST_CASE("a ticket expires") {
  HardenedCluster cluster;
  cluster.agree(map::RevokeKey{4});
  const wire::MemoryKeyStore ticket = cluster.invite(4);
  cluster.world.run_for(11s);
  *cluster.key_stores[4] = ticket;
  CHECK_FALSE(cluster.run_until([&] { return cluster.is_up(4); }, 5s));
}

TEST_CASE("node keys cannot be required while that would shut a node or a service out") {
  test::Cluster cluster(2);
  cluster.key_stores[1] = std::make_shared<wire::MemoryKeyStore>();
  cluster.form();
  auto& mgmt = cluster.add_management(1);
  cluster.add_service(ServiceKind::server, 2);
  const auto refusal = [&] {
    cluster.world.run_for(5s);
    return cluster.command(mgmt, map::SetSecurity{.node_keys_required = true}).error().message();
  };
  CHECK(mentions(refusal(), "node 2 has not enrolled"));
  cluster.key_stores[2] = std::make_shared<wire::MemoryKeyStore>();
  cluster.kill(2);
  cluster.restart(2);
  CHECK(mentions(refusal(), "server 1 on node 2 has no node key"));
}

TEST_CASE("a node keeps the roles that it uses, and cannot use others") {
  HardenedCluster cluster;
  CHECK(mentions(cluster.refusal(map::SetNodeRoles{2, 0}), "uses the role voter"));
  cluster.agree(map::SetNodeRoles{4, 0});
  CHECK(mentions(cluster.refusal(map::SetNodeVoting{4, true}), "lacks the role voter"));
  auto& server = cluster.add_service(ServiceKind::server, 4);
  auto& client = cluster.add_service(ServiceKind::client, 4);
  cluster.world.run_for(3s);
  CHECK_FALSE(cluster.up_at(1, server.id));
  CHECK(cluster.up_at(1, client.id));
  map::Reassign attach;
  attach.volumes.emplace_back().read_write = {4};
  CHECK(mentions(cluster.command(client, attach).error().message(), "node 4 is confined"));
  cluster.agree(map::RotateKey{4});
  CHECK(cluster.finishes_rotation(4));
}

TEST_CASE("a program that replaces the beacon of a confined node controls nothing") {
  using wire::MessageType;
  for (const bool is_confined : {true, false}) {
    CAPTURE(is_confined);
    HardenedCluster cluster;
    if (is_confined) cluster.agree(map::SetNodeRoles{4, 0});
    const NodeId leader = cluster.leader();
    const uint64_t term = cluster.view(leader).term, log_id = cluster.view(4).log_id;
    cluster.kill(4);
    io::SimHost& host = *cluster.nodes.at(4)->host;
    host.restart();
    beacon::LinkId link = 0;
    const beacon::Options options = cluster.options_of(4, false);
    beacon::Links links(
        host.host(), options.key, options.self,
        {[&](beacon::LinkId id, const wire::Identity& peer) {
           if (peer.service.node == leader) link = id;
         },
         [](beacon::LinkId, const wire::Message&) {}, [](beacon::LinkId, const Error&) {}});
    REQUIRE(links.listen({test::ip_of(4), 4100}).ok());
    REQUIRE(cluster.run_until([&] { return link != 0; }, 5s));
    const auto say = [&](MessageType type, std::vector<std::byte> body) {
      links.send(link, {type, 0, std::move(body), {}});
      cluster.world.run_for(200ms);
    };

    say(MessageType::forward_command,
        encode(wire::ForwardCommand{4, 7, 1, term, false, map::encode(map::CreateBucket{"b"})}));
    CHECK(cluster.map(leader).buckets.contains("b") != is_confined);
    const raft::Message heartbeat{raft::MessageType::heartbeat, 4,       leader, log_id,
                                  cluster.view(leader).log_id,  term + 5};
    say(MessageType::raft, heartbeat.encode());
    CHECK((cluster.view(leader).term == term) == is_confined);
    say(MessageType::beacon_hello,
        encode(wire::BeaconHello{log_id, 1'000'000, {}, 9}, links.protocol(link)));
    CHECK(cluster.nodes.at(leader)->failure.empty() == is_confined);
  }
}

TEST_CASE("a confined node proposes nothing in the name of another node") {
  map::Map map;
  map.node_keys[4] = {.node = 4, .roles = 0};
  for (const NodeId node : {NodeId{3}, NodeId{4}}) {
    const ServiceId client{ServiceKind::client, node, 1};
    map::Reassign detach;
    detach.volumes.emplace_back().detach = {node};
    const std::vector<map::Command> commands{
        map::ServiceUp{{client}},      map::ServiceDown{client}, map::AttachmentGone{1, node},
        map::AttachmentReady{1, node}, map::EnrolKey{node},      detach};
    for (const map::Command& command : commands)
      CHECK(beacon::check_origin(map, 4, command).ok() == (node == 4));
  }
  CHECK_FALSE(
      beacon::check_origin(map, 4,
                           map::ServiceUp{{.id = {ServiceKind::client, 4,
                                                  map::target_instance(map::Protocol::iscsi, 1)},
                                           .address = "iscsi"}})
          .ok());
  CHECK_FALSE(beacon::check_origin(map, 4, map::SetNodeRoles{4, map::node_role::all}).ok());
}

TEST_CASE("a confined node gains no rights by its removal") {
  HardenedCluster cluster;
  cluster.agree(map::SetNodeRoles{4, 0});
  cluster.agree(map::RemoveNode{4});
  CHECK(cluster.key_row(4).key.empty());
  CHECK_FALSE(beacon::check_origin(cluster.map(1), 4, map::CreateBucket{"b"}).ok());
}

TEST_CASE("a node keeps its key as long as a quorum may need its vote") {
  HardenedCluster cluster;
  const NodeId leaves = cluster.leader() == 3 ? 2 : 3;
  CHECK_NE(cluster.refusal(map::RemoveNode{leaves}).find("sp-node voting"), std::string::npos);
  cluster.agree(map::SetNodeVoting{leaves, false});
  cluster.agree(map::RemoveNode{leaves});
}

TEST_CASE("a voter is not revoked while the state counts one that does not answer") {
  HardenedCluster cluster;
  const NodeId dead = cluster.leader() == 3 ? 2 : 3;
  const NodeId revoked = dead == 3 ? 2 : 3;
  cluster.kill(dead);
  cluster.world.run_for(20ms);
  REQUIRE(cluster.is_up(dead));
  CHECK(mentions(cluster.refusal(map::RevokeKey{revoked}), "no quorum"));
}

TEST_CASE("the node of the last management service cannot be revoked") {
  HardenedCluster cluster;
  cluster.add_management(4);
  cluster.world.run_for(1s);
  cluster.agree(map::RevokeKey{4});
  CHECK(mentions(cluster.refusal(map::RevokeKey{1}), "the only management service"));
}

TEST_CASE("a ticket does not let the revoked host return with the cluster key") {
  HardenedCluster cluster;  // its beacons have read the cluster key before it went
  cluster.agree(map::SetSecurity{.node_keys_required = false});
  cluster.agree(map::RevokeKey{4});
  cluster.world.run_for(2s);
  cluster.invite(4);
  CHECK_FALSE(cluster.run_until([&] { return cluster.is_up(4); }, 15s));
}
