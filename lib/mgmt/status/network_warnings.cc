// What sp-status and sp-stat say about the networks.
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/node_addresses.h"
#include "cluster/map/rooms.h"
#include "cluster/map/shape.h"
#include "cluster/wire/path_rules.h"
#include "mgmt/planning/cures.h"
#include "mgmt/status/network_matrix.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

using wire::WayState;

// A burst of traffic fills the queues of one network, which is then slow without a fault.
constexpr uint64_t slow_by_load_ms_max = 300'000;

std::pair<FindingCode, const char*> symptom_of(WayState state) {
  switch (state) {
    case WayState::mtu: return {FindingCode::network_mtu, "drops large packets"};
    case WayState::loss: return {FindingCode::network_loss, "loses packets"};
    case WayState::slow: return {FindingCode::network_slow, "is slow"};
    case WayState::flaps: return {FindingCode::network_flaps, "fails and returns repeatedly"};
    case WayState::damage: return {FindingCode::network_damage, "changes bytes"};
    case WayState::twice: return {FindingCode::network_down, "leads to the wrong host"};
    default: return {FindingCode::network_down, "is down"};
  }
}

}  // namespace

void NetworkMatrix::find(Findings& findings) const {
  for (const Fault& fault : faults()) {
    const auto [code, symptom] = symptom_of(fault.state);
    const bool is_bypassed = std::ranges::all_of(
        fault.ways, [this](const Key& way) { return has_good_way_beside(way, 0); });
    const bool is_substituted =
        std::ranges::all_of(fault.ways, [this](const Key& way) { return has_substitute(way); });
    const char* const outcome = is_substituted ? "another network carries its traffic"
                                : is_bypassed
                                    ? "only a drained network is good there: do not stop it"
                                : fault.state == WayState::mtu ? "the services use small packets"
                                                               : "no other network is good there";
    const bool may_be_load =
        fault.state == WayState::slow && std::ranges::all_of(fault.ways, [this](const Key& way) {
          return ways_.at(way).for_ms < slow_by_load_ms_max;
        });
    findings
        .add(may_be_load ? Severity::note : Severity::warning, code,
             fmt::format("network {} {} {}; {}", fault.network + 1, symptom, fault.place, outcome))
        .of_nodes(fault.nodes());
  }
  for (size_t network = 0; network < limits::networks_max; ++network) {
    if (map::is_drained(map_.cluster.drained_networks, network))
      findings.note(FindingCode::network_setup, fmt::format("network {} is drained", network + 1))
          .advise("; when the work is done, run ",
                  cures::end_network_drain(static_cast<uint32_t>(network + 1)));
  }
  find_distant_nodes(findings);
  find_unused_addresses(findings);
}

// Two nodes that have no quicker network may simply be far apart, so this is only a note.
void NetworkMatrix::find_distant_nodes(Findings& findings) const {
  uint64_t shortest_us = UINT32_MAX;
  for (const auto& [key, way] : ways_) {
    if (way.round_trip_us != 0) shortest_us = std::min<uint64_t>(shortest_us, way.round_trip_us);
  }
  const uint64_t slow_us =
      std::max<uint64_t>(wire::WayHealth::slow_from / std::chrono::microseconds(1),
                         wire::WayHealth::slow_factor * shortest_us);
  // The witness of two rooms is meant to be far away. status/two_rooms.cc says when it is too far.
  const auto is_witness = [this, has_rooms = map::has_two_rooms(map_)](NodeId node) {
    return has_rooms && map::room_of_node(map_, node).empty() && map::is_witness(map_, node);
  };
  std::map<uint8_t, std::vector<Key>> slow;
  for (const auto& [key, way] : ways_) {
    if (way.state == WayState::good && way.round_trip_us >= slow_us && !is_witness(key.low) &&
        !is_witness(key.high))
      slow[key.network].push_back(key);
  }
  for (const auto& [network, keys] : slow) {
    for (const Fault& fault : explain(WayState::slow, keys)) {
      const std::chrono::microseconds round_trip(ways_.at(fault.ways.front()).round_trip_us);
      findings
          .note(FindingCode::network_slow,
                fmt::format("network {} is slow {}: a round trip takes {}", network + 1,
                            fault.place, format_duration(round_trip)))
          .of_nodes(fault.nodes());
    }
  }
}

void NetworkMatrix::find_unused_addresses(Findings& findings) const {
  std::map<std::string, std::vector<NodeId>> nodes_by_trouble;
  for (const auto& [node, news] : news_) {
    if (!news->trouble.empty())
      nodes_by_trouble[news->trouble.substr(0, news->trouble.find('\n'))].push_back(node);
  }
  for (const auto& [trouble, nodes] : nodes_by_trouble)
    findings
        .warn(FindingCode::network_setup,
              fmt::format("{} {} {}", nodes.size() == 1 ? "node" : "each of nodes",
                          some_numbers(nodes), trouble))
        .of_nodes(nodes);
}

void NetworkMatrix::put_summary(Json& json) const {
  const auto bad =
      std::ranges::count_if(ways_, [](const auto& way) { return is_bad(way.second.state); });
  json.key("networks").begin_object().put_number("all", map::network_count(map_));
  json.put_number("ways", ways_.size()).key("badWays").number(bad);
  json.key("faults").begin_array();
  for (const Fault& fault : faults()) {
    json.begin_object().put_number("network", fault.network + 1U);
    json.put("place", fault.place).put("state", name_of(fault.state)).end_object();
  }
  json.end_array().end_object();
}

void NetworkMatrix::put_figures(Json& json) const {
  std::map<std::tuple<NodeId, uint8_t, WayState>, uint64_t> counts;
  for (const auto& [key, way] : ways_) {
    for (const NodeId node : {key.low, key.high}) ++counts[{node, key.network, way.state}];
  }
  json.key("networkPeers").begin_array();
  for (const auto& [key, count] : counts) {
    const auto& [node, network, state] = key;
    json.begin_object().put_number("node", node).put_number("network", network + 1U);
    json.put("state", name_of(state)).put_number("count", count).end_object();
  }
  json.end_array();
}

}  // namespace sp::mgmt
