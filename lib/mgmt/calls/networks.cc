// Calls about the networks between the nodes.
#include <fmt/format.h>

#include "api/calls/nodes.h"
#include "cluster/map/node_addresses.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/status/network_matrix.h"

namespace sp::mgmt {

namespace {

void put_node_addresses(Json& json, const map::Node& node, const wire::NetworkNews* news) {
  json.begin_object().put_number("id", node.id).put("name", node.name).put_boolean("up", node.up);
  json.key("addresses").begin_array();
  for (const std::string& ip : map::ips_of(node)) json.text(ip);
  json.end_array();
  if (news != nullptr) {
    json.put_number("reloads", news->reloads).put("trouble", news->trouble);
    // The trouble of a node says why its room is refused.
    const bool is_room_settled = news->room.text == node.room || !news->trouble.empty();
    json.put_boolean("agreed", news->address == node.address &&
                                   news->other_addresses == node.other_addresses &&
                                   is_room_settled);
  }
  json.end_object();
}

void put_way(Json& json, const map::Map& map, NodeId node, const NetworkMatrix::Key& key,
             const wire::WayNews& way) {
  const NodeId peer = node == key.low ? key.high : key.low;
  json.begin_object()
      .put_number("node", node)
      .put_number("peer", peer)
      .put_number("network", key.network + 1U);
  json.put("peerAddress", map::ips_of(map.nodes.at(peer)).at(key.network));
  json.put("state", name_of(way.state)).put_number("forMs", way.for_ms);
  json.put_number("roundTripUs", way.round_trip_us).put_number("resent", way.resent);
  json.put_boolean("drained", map::is_drained(map.cluster.drained_networks, key.network))
      .end_object();
}

// `only`: the ways of this node; 0: each way once.
Reply reply_networks(Context& context, NodeId only) {
  SP_AWAIT(const Reports reports, context.reports());
  const map::Map& map = context.map();
  const NetworkMatrix matrix(map, reports);
  Json json;
  json.begin_object().put_number("networks", map::network_count(map));
  json.key("nodes").begin_array();
  for (const auto& [id, node] : map.nodes) put_node_addresses(json, node, matrix.news_of(id));
  json.end_array().key("ways").begin_array();
  for (const auto& [key, way] : matrix.ways()) {
    if (only == 0 || only == key.low || only == key.high)
      put_way(json, map, only == 0 ? key.low : only, key, way);
  }
  co_return json.end_array().end_object().take();
}

Reply networks_list(Context& context) { return reply_networks(context, 0); }

Reply node_networks(Context& context) {
  SP_TRY(const map::Node* node, node_named(context.map(), context.argument(0)));
  return reply_networks(context, node->id);
}

Reply network_drain(Context& context, SpNetworkDrain request) {
  const map::DrainNetwork drain{request.network, !request.end};
  if (!drain.drained) SP_AWAIT_RETURN(context.commit_and_confirm(drain));
  SP_AWAIT(const Reports reports, context.reports());
  const NetworkMatrix matrix(context.map(), reports);
  for (const auto& [key, way] : matrix.ways()) {
    if (key.network + 1U != drain.network || matrix.has_substitute(key)) continue;
    co_return Error(
        Code::refused,
        fmt::format("network {} cannot be drained: nodes {} and {} have no other network that is "
                    "good and not drained; see 'sp-node networks'",
                    drain.network, key.low, key.high));
  }
  SP_AWAIT_RETURN(context.commit_and_confirm(drain));
}

Reply nodes_reload(Context& context) {
  SP_CO_CHECK(check_no_members(context));
  // In turn, so that the files are read after this request has arrived.
  SP_AWAIT_DONE(context.take_turn());
  const uint32_t reloads = context.map().cluster.reloads + 1;
  SP_AWAIT(const uint64_t index, context.propose(map::ReloadAddresses{reloads}));
  co_return fmt::format(R"({{"ok":true,"generation":{},"reloads":{}}})", index, reloads);
}

}  // namespace

CallRows network_calls() {
  return {{{"GET", "SpNetworksList",
            "Report the state of each network between each two nodes that are up.",
            needs(Role::viewer)},
           networks_list},
          {{"GET", "SpNodeNetworks/{node}", "Like SpNetworksList, with only the ways of one node.",
            needs(Role::viewer)},
           node_networks},
          network_drain,
          {{"POST", "SpNodesReload", "Let all beacons read the addresses in sp.toml again.",
            needs(Role::operator_)},
           nodes_reload}};
}

}  // namespace sp::mgmt
