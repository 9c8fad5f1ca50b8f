// Calls about the networks between the nodes.
#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/node_addresses.h"
#include "mgmt/calls/nodes.h"
#include "mgmt/status/network_matrix.h"

namespace sp::api {

namespace {

void put_node_addresses(Json& json, const map::Node& node, const wire::NetworkNews* news) {
  json.begin_object().put_number("id", node.id).put("name", node.name).put_boolean("up", node.up);
  json.key("addresses").begin_array();
  for (const std::string& ip : map::ips_of(node)) json.text(ip);
  json.end_array();
  if (news != nullptr) {
    json.put_number("reloads", news->reloads).put("trouble", news->trouble);
    json.put_boolean(
        "agreed", news->address == node.address && news->other_addresses == node.other_addresses);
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
void reply_networks(const ContextPtr& context, NodeId only) {
  context->reports([context, only](const Context::Reports& reports) {
    if (!reports.ok()) return context->fail(reports.error());
    const map::Map& map = context->map();
    const NetworkMatrix matrix(map, *reports);
    Json json;
    json.begin_object().put_number("networks", map::network_count(map));
    json.key("nodes").begin_array();
    for (const auto& [id, node] : map.nodes) put_node_addresses(json, node, matrix.news_of(id));
    json.end_array().key("ways").begin_array();
    for (const auto& [key, way] : matrix.ways()) {
      if (only == 0 || only == key.low || only == key.high)
        put_way(json, map, only == 0 ? key.low : only, key, way);
    }
    context->reply(json.end_array().end_object().take());
  });
}

void networks_list(const ContextPtr& context) { reply_networks(context, 0); }

void node_networks(const ContextPtr& context) {
  if (const map::Node* const node = node_named(*context, context->argument(0)))
    reply_networks(context, node->id);
}

void network_drain(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("network");
  map::DrainNetwork drain;
  drain.network =
      static_cast<uint32_t>(fields.number("network", 1, limits::networks_max).value_or(1));
  drain.drained = !fields.boolean("end").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  if (!drain.drained) return context->command_and_confirm(drain);
  context->reports([context, drain](const Context::Reports& reports) {
    if (!reports.ok()) return context->fail(reports.error());
    const NetworkMatrix matrix(context->map(), *reports);
    for (const auto& [key, way] : matrix.ways()) {
      if (key.network + 1U != drain.network || matrix.has_substitute(key)) continue;
      return context->fail(
          names::refused,
          fmt::format("network {} cannot be drained: nodes {} and {} have no other network that is "
                      "good and not drained; see 'sp-node networks'",
                      drain.network, key.low, key.high));
    }
    context->command_and_confirm(drain);
  });
}

void nodes_reload(const ContextPtr& context) {
  Fields fields(context->json());
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  // In turn, so that the files are read after this request has arrived.
  context->in_turn([context] {
    const uint32_t reloads = context->map().cluster.reloads + 1;
    context->command(map::ReloadAddresses{reloads}, [context, reloads](uint64_t index) {
      Json json;
      json.begin_object().put_boolean("ok", true).put_number("generation", index);
      context->reply(json.put_number("reloads", reloads).end_object().take());
    });
  });
}

}  // namespace

CallRows network_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpNetworksList", networks_list,
       "Report the state of each network between each two nodes that are up.", needs(Role::viewer)},
      {"GET", "SpNodeNetworks/{node}", node_networks,
       "Like SpNetworksList, with only the ways of one node.", needs(Role::viewer)},
      {"POST", "SpNetworkDrain", network_drain,
       "Move all traffic away from a network, or allow it there again.", needs(Role::operator_)},
      {"POST", "SpNodesReload", nodes_reload,
       "Let all beacons read the addresses in sp.toml again.", needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
