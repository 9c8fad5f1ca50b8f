// Hosts that were copied: two processes with one number.
#include "cluster.h"

using namespace sp;
using namespace sp::test;
using Death = io::SimHost::Death;

namespace {

// A process with the number of another one, on a host with an address of its own.
struct Copy {
  Copy(Cluster& cluster, const Cluster::Service& original, const std::string& ip)
      : host(cluster.world.add_host("copy", ip)) {
    member::Options options;
    options.key = cluster.key;
    options.self = {Cluster::cluster_id, 1, original.id, cluster.world.random().number() | 1, {}};
    options.beacons = {{ip_of(original.id.node), 4100}};
    member = member::Member::start(host.host(), std::move(options), {});
  }
  io::SimHost& host;
  std::unique_ptr<member::Member> member;
};

std::vector<wire::Double> doubles_seen(Cluster& cluster, Cluster::Service& mgmt) {
  std::optional<std::vector<wire::Double>> seen;
  mgmt.member->reports([&](const Result<std::vector<member::ServiceReport>>& reports) {
    seen.emplace();
    if (!reports.ok()) return;
    for (const auto& report : *reports)
      seen->insert(seen->end(), report.node.doubles.begin(), report.node.doubles.end());
  });
  REQUIRE(cluster.run_until([&] { return seen.has_value(); }, 10s));
  return *seen;
}

bool is_up(const Cluster& cluster, const Cluster::Service& service) {
  const auto& services = cluster.map(1).services;
  const auto row = services.find(service.id);
  return row != services.end() && row->second.up && row->second.start_id == service.start_id;
}

// Its beacon had the copied log, too; what matters is that nobody listens to it.
std::unique_ptr<beacon::Beacon> copy_node_1(Cluster& cluster) {
  io::SimHost& host = cluster.world.add_host("copy", "10.0.0.9");
  beacon::Options options = cluster.options_of(1, false);
  options.log_path = "log of the copy";
  options.snapshot_path = "snapshot of the copy";
  options.nodes[0].address = "10.0.0.9:4100";
  auto made = beacon::Beacon::start(host.host(), std::move(options), [](const Error&) {});
  REQUIRE(made.ok());
  return std::move(made).value();
}

io::SimOptions logging_to(std::string& log) {
  io::SimOptions options;
  options.log_sink = [&log](LogLevel, std::string_view line) { log += line; };
  return options;
}

// It dials first, so the others take it as moved, and nobody asks at its address.
void let_node_1_return_after_long_outage(Cluster& cluster) {
  cluster.kill(1);
  cluster.world.run_for(8s);
  cluster.restart(1);
  REQUIRE(cluster.run_until([&] { return cluster.view(1).leader != 0; }, 10s));
  cluster.world.run_for(10s);
}

}  // namespace

TEST_CASE("a second process of a client gets neither map nor lease while the first one lives") {
  Cluster cluster(3);
  cluster.form();
  auto& mgmt = cluster.add_management(2);
  auto& first = cluster.add_service(ServiceKind::client, 1);
  REQUIRE(cluster.run_until([&] { return first.leased(); }, 5s));
  Copy copy(cluster, first, "10.0.1.1");
  cluster.world.run_for(5s);
  CHECK(first.leased());
  CHECK(is_up(cluster, first));
  CHECK_EQ(copy.member->map().index, 0);
  CHECK(copy.member->lease_until() < copy.host.host().clock.now());
  const auto seen = doubles_seen(cluster, mgmt);
  REQUIRE_EQ(seen.size(), 1);
  CHECK(seen.front().service == first.id);
  CHECK(seen.front().taken.starts_with("10.0.0.1:"));
  CHECK(seen.front().refused.starts_with("10.0.1.1:"));
  // Nor when the first one is started anew.
  cluster.kill_service(first);
  cluster.world.run_for(3s);
  CHECK_EQ(copy.member->map().index, 0);
  first.host->restart();
  cluster.start_service(first);
  CHECK(cluster.run_until([&] { return first.leased(); }, 1s));
  CHECK_EQ(copy.member->map().index, 0);
}

TEST_CASE("a process of this host takes its service back from a copy that came while it was away") {
  Cluster cluster(1);
  cluster.form();
  auto& first = cluster.add_service(ServiceKind::client, 1);
  REQUIRE(cluster.run_until([&] { return first.leased(); }, 5s));
  cluster.kill_service(first);
  cluster.world.run_for(2s);
  Copy copy(cluster, first, "10.0.1.1");
  REQUIRE(cluster.run_until(
      [&] { return copy.member->lease_until() > copy.host.host().clock.now(); }, 5s));
  first.host->restart();
  cluster.start_service(first);
  CHECK(cluster.run_until([&] { return first.leased() && is_up(cluster, first); }, 3s));
  cluster.world.run_for(2s);
  CHECK(copy.member->lease_until() < copy.host.host().clock.now());
}

TEST_CASE("a service that stands still makes room for its successor") {
  Cluster cluster(1);
  cluster.form();
  auto& first = cluster.add_service(ServiceKind::client, 1);
  REQUIRE(cluster.run_until([&] { return first.leased(); }, 5s));
  first.host->pause(20s);
  Copy successor(cluster, first, "10.0.0.1");
  CHECK(cluster.run_until(
      [&] { return successor.member->lease_until() > successor.host.host().clock.now(); }, 2500ms));
}

TEST_CASE("after a restart of the beacon the process that the state knows comes before its copy") {
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    Cluster cluster(3, seed);
    cluster.form();
    auto& first = cluster.add_service(ServiceKind::client, 1);
    REQUIRE(cluster.run_until([&] { return first.leased(); }, 5s));
    cluster.kill(1);
    Copy copy(cluster, first, "10.0.1.1");
    const bool declared_down = seed % 2 == 0;
    cluster.world.run_for(declared_down ? io::Duration(4s) : io::Duration(200ms));
    first.host->pause(300ms);  // so that the copy is there before it
    cluster.restart(1);
    REQUIRE(cluster.run_until([&] { return first.leased(); }, 10s));
    cluster.world.run_for(3s);
    CHECK(first.leased());
    CHECK(is_up(cluster, first));
  }
}

TEST_CASE("a copy of a node at an address of its own is refused, and named") {
  Cluster cluster(3);
  cluster.form();
  auto& mgmt = cluster.add_management(2);
  const uint64_t term = cluster.view(2).term;
  const uint64_t log_id = cluster.view(1).log_id;
  const auto copy = copy_node_1(cluster);
  cluster.world.run_for(10s);
  CHECK_EQ(cluster.view(2).term, term);
  CHECK_EQ(copy->view().leader, 0);
  for (const auto& member : cluster.nodes.at(2)->beacon->group())
    if (member.node == 1) CHECK_EQ(member.log_id, log_id);
  const auto seen = doubles_seen(cluster, mgmt);
  REQUIRE(!seen.empty());
  CHECK(seen.front().service == ServiceId{ServiceKind::beacon, 1, 1});
  CHECK_EQ(seen.front().taken, "10.0.0.1:4100");
  CHECK(seen.front().refused.starts_with("10.0.0.9:"));
}

TEST_CASE("a copy of a node that was refused does not become the node while that is away") {
  Cluster cluster(3);
  cluster.form();
  const auto copy = copy_node_1(cluster);
  cluster.world.run_for(5s);
  cluster.kill(1, Death::silent);
  cluster.world.run_for(20s);
  CHECK_EQ(copy->view().leader, 0);
  CHECK_FALSE(cluster.map(2).nodes.at(1).up);
  cluster.restart(1);
  CHECK(cluster.run_until([&] { return cluster.view(1).leader != 0; }, 10s));
}

TEST_CASE("an earlier outage of a node does not shorten the wait for its copy") {
  Cluster cluster(3);
  cluster.form();
  let_node_1_return_after_long_outage(cluster);

  cluster.kill(1, Death::silent);
  const auto copy = copy_node_1(cluster);
  const auto is_taken = [&] { return copy->view().leader != 0; };
  CHECK_FALSE(cluster.run_until(is_taken, 4s));
}

TEST_CASE("beacons that have stood still ask for the original before they take its copy") {
  Cluster cluster(3);
  cluster.form();
  let_node_1_return_after_long_outage(cluster);

  for (const NodeId observer : {2, 3}) cluster.nodes.at(observer)->host->pause(7s);
  cluster.world.run_for(3s);
  cluster.nodes.at(1)->host->pause(7s);
  const auto copy = copy_node_1(cluster);
  CHECK_FALSE(cluster.run_until([&] { return copy->view().leader != 0; }, 20s));
}

TEST_CASE("a beacon that is cut off from the leader does not take a copy of it") {
  Cluster cluster(3);
  cluster.form();
  REQUIRE_EQ(cluster.leader(), 1);
  auto& mgmt = cluster.add_management(3);
  for (const NodeId node : {1, 2}) {
    cluster.world.net().set_link(ip_of(node), ip_of(3), false);
    cluster.world.net().set_link(ip_of(3), ip_of(node), false);
  }
  cluster.world.run_for(10s);
  const auto copy = copy_node_1(cluster);
  cluster.world.run_for(20s);
  std::string said;
  mgmt.member->reports([&said](const Result<std::vector<member::ServiceReport>>& reports) {
    said = reports.ok() ? "a leader answers" : reports.error().message();
  });
  REQUIRE(cluster.run_until([&said] { return !said.empty(); }, 10s));
  CHECK_MESSAGE(said.find("one at 10.0.0.9 has its number") != std::string::npos, said);
}

TEST_CASE("a node that nobody can dial completes a quorum from its own address") {
  std::string log;
  Cluster cluster(3, 1, logging_to(log));
  cluster.form();
  cluster.kill(1);
  cluster.kill(3);
  cluster.world.net().set_port(ip_of(2), ip_of(1), 4100, false);
  cluster.world.run_for(2s);
  cluster.restart(1);
  CHECK(cluster.run_until([&] { return cluster.view(1).leader != 0; }, 15s));
  CHECK(log.find("has moved") == std::string::npos);
  CHECK(log.find("firewall and its load node=1 address=10.0.0.1:4100") != std::string::npos);
}

TEST_CASE("a node whose address was changed on purpose is taken before the others know it") {
  std::string log;
  Cluster cluster(3, 1, logging_to(log));
  cluster.form();
  cluster.kill(1);
  io::SimHost& host = cluster.world.add_host("moved", "10.0.0.9");
  cluster.nodes.at(1)->host = &host;
  cluster.rows[0].address = "10.0.0.9:4100";
  cluster.start(1);
  CHECK(cluster.run_until([&] { return cluster.view(1).leader != 0; }, 15s));
  CHECK(log.find("has moved") != std::string::npos);
}
