// What the management service makes of the beacons' reports about the networks.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include "mgmt/status/network_matrix.h"
#include "unit/mgmt/fake_member.h"

namespace sp::mgmt::test {
namespace {

using wire::WayState;

// Nodes with two good networks.
struct Survey {
  explicit Survey(NodeId nodes) {
    map.cluster.feature_level = feature_level_least;
    for (NodeId node = 1; node <= nodes; ++node) {
      const map::Node& row = map.nodes[node] = {node,
                                                fmt::format("n{}", node),
                                                "",
                                                true,
                                                true,
                                                fmt::format("10.0.0.{}:4700", node),
                                                fmt::format("10.0.1.{}", node)};
      member::ServiceReport& report = reports.emplace_back();
      report.service = {ServiceKind::beacon, node, 1};
      report.node.networks = {row.address, row.other_addresses, 0, "", {}};
      for (NodeId peer = node + 1; peer <= nodes; ++peer) {
        report.node.networks.ways.push_back({peer, 0, WayState::good, 0, 100, 0});
        report.node.networks.ways.push_back({peer, 1, WayState::good, 0, 100, 0});
      }
    }
  }
  // A node of 0 stands for any.
  Survey& set(uint8_t network, NodeId one, NodeId other, WayState state,
              uint32_t round_trip_us = 100) {
    for (member::ServiceReport& report : reports) {
      for (wire::WayNews& way : report.node.networks.ways) {
        const auto is_end = [&](NodeId node) {
          return node == 0 || node == report.service.node || node == way.peer;
        };
        if (way.network + 1 != network || !is_end(one) || !is_end(other)) continue;
        way.state = state;
        way.round_trip_us = round_trip_us;
      }
    }
    return *this;
  }
  std::string places() const {
    std::string text;
    for (const auto& fault : NetworkMatrix(map, reports).faults()) text += fault.place + ";";
    return text;
  }
  std::string findings() const {
    Findings found;
    NetworkMatrix(map, reports).find(found);
    std::string text;
    for (const Finding& finding : found.all())
      text += fmt::format("{} {}: {}", severity_text(finding.severity), code_text(finding.code),
                          finding.text);
    return text;
  }

  map::Map map;
  std::vector<member::ServiceReport> reports;
};

TEST_CASE("a fault of a network is the smallest thing that explains the bad ways") {
  constexpr auto down = WayState::down;
  CHECK_EQ(Survey(5).places(), "");
  CHECK_EQ(Survey(3).set(2, 3, 0, down).places(), "at node 3;");
  CHECK_EQ(Survey(3).set(2, 1, 3, down).places(), "between nodes 1 and 3;");
  CHECK_EQ(Survey(3).set(2, 0, 0, down).places(), "between all nodes;");
  CHECK_EQ(Survey(4).set(2, 1, 0, down).set(2, 4, 0, down).places(), "at node 1;at node 4;");
  CHECK_EQ(Survey(9).set(2, 0, 0, down).set(2, 1, 2, WayState::good).places(),
           "between most nodes;");
  CHECK_EQ(Survey(63).set(1, 7, 0, down).set(1, 8, 9, down).places(),
           "at node 7;between nodes 8 and 9;");
}

TEST_CASE("a fault between two switches is not blamed on the ports of their nodes") {
  for (const WayState state : {WayState::down, WayState::mtu}) {
    for (const NodeId nodes : {4, 9}) {
      Survey survey(nodes);
      survey.set(2, 1, 0, state).set(2, 3, 0, state).set(2, 1, 3, WayState::good);
      CHECK_EQ(survey.places(), "between nodes 1, 3 and the others;");
    }
    CHECK_EQ(
        Survey(9).set(2, 7, 0, state).set(2, 8, 0, state).set(2, 7, 8, WayState::good).places(),
        "between nodes 7, 8 and the others;");
  }
}

TEST_CASE("a drained network that carries traffic must not be stopped") {
  Survey survey(4);
  survey.map.cluster.drained_networks = 1;
  CHECK(survey.set(2, 3, 0, WayState::down)
            .findings()
            .starts_with("warning NETWORK-DOWN: network 2 is down at node 3; only a drained "
                         "network is good there: do not stop it"));
}

TEST_CASE("a finding names the network and the node, and says whether traffic has another way") {
  Survey survey(4);
  CHECK_EQ(survey.set(2, 3, 0, WayState::mtu).findings(),
           "warning NETWORK-MTU: network 2 drops large packets at node 3; another network carries "
           "its traffic");
  CHECK_EQ(survey.set(1, 3, 0, WayState::unknown).findings(),
           "warning NETWORK-MTU: network 2 drops large packets at node 3; the services use small "
           "packets");
  survey.map.cluster.drained_networks = 2;
  CHECK(survey.findings().starts_with("warning NETWORK-MTU"));
  survey.set(1, 3, 0, WayState::good);
  CHECK(survey.findings().starts_with("note NETWORK-SETUP: network 2 is drained"));
  survey.map.cluster.drained_networks = 0;
  survey.map.nodes[3].up = false;
  CHECK_EQ(survey.findings(), "");
}

TEST_CASE("a node that is far away gives a note, and no warning") {
  CHECK(Survey(4)
            .set(1, 2, 0, WayState::good, 9000)
            .findings()
            .starts_with("note NETWORK-SLOW: network 1 is slow at node 2"));
  CHECK_EQ(
      Survey(4).set(1, 0, 0, WayState::good, 9000).set(2, 0, 0, WayState::good, 9000).findings(),
      "");
}

TEST_CASE("a network is drained only if each two nodes have another good one") {
  Bench bench;
  Survey survey(3);
  bench.member.row.nodes = survey.map.nodes;
  bench.member.report_list = survey.set(1, 2, 3, WayState::loss).reports;
  bench.member.other_rules = [](const map::Command&) { return Status(); };
  CHECK_EQ(bench.error("POST", "SpNetworkDrain", R"({"network":2})"), "operationRefused");
  CHECK(bench.member.commands.empty());
  bench.data("POST", "SpNetworkDrain", R"({"network":1})");
  CHECK_EQ(bench.member.commands.back().get<map::DrainNetwork>().network, 1);
  CHECK_EQ(bench.data("GET", "SpNetworksList")["ways"].elements().size(), 6);
  const Value of_node = bench.data("GET", "SpNodeNetworks/n3");
  REQUIRE_EQ(of_node["ways"].elements().size(), 4);
  CHECK_EQ(of_node["ways"].elements()[2]["peerAddress"].text_or_empty(), "10.0.0.2");
  CHECK_EQ(of_node["ways"].elements()[2]["state"].text_or_empty(), "loss");
}

}  // namespace
}  // namespace sp::mgmt::test
