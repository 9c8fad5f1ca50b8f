#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <thread>

#include "api/calls/nodes.h"
#include "api/findings.h"
#include "platform/base/units.h"
#include "tools/admin/network_verbs.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/interfaces.h"

namespace sp::cli {

namespace {

constexpr char way_columns[] =
    "node NODE number, peer PEER number, network NETWORK number, peerAddress PEER_ADDRESS, state "
    "STATE, "
    "forMs FOR milliseconds, roundTripUs ROUND_TRIP_US number, resent RESENT number, drained "
    "DRAINED boolean";

constexpr std::pair<std::string_view, char> state_marks[] = {
    {"good", '.'},  {"down", 'x'},   {"mtu", 'm'},   {"loss", 'l'},   {"slow", 's'},
    {"flaps", 'f'}, {"damage", 'c'}, {"twice", 't'}, {"unknown", '?'}};

constexpr auto reload_poll_interval = std::chrono::milliseconds(100);

char mark_of_state(std::string_view state) {
  for (const auto& [name, mark] : state_marks) {
    if (name == state) return mark;
  }
  return '?';
}

void print_trimmed(std::string line) {
  line.erase(line.find_last_not_of(' ') + 1);
  fmt::print("{}\n", line);
}

void print_network_matrix(const api::Value& data) {
  std::map<std::tuple<int64_t, int64_t, int64_t>, char> marks;
  std::set<int64_t> drained;
  for (const api::Value& way : data["ways"].elements()) {
    const int64_t node = way["node"].integer_or_zero();
    const int64_t peer = way["peer"].integer_or_zero();
    const int64_t network = way["network"].integer_or_zero();
    if (way["drained"].boolean_or_false()) drained.insert(network);
    marks[{node, peer, network}] = marks[{peer, node, network}] =
        mark_of_state(way["state"].text_or_empty());
  }
  const int64_t networks =
      std::clamp<int64_t>(data["networks"].integer_or_zero(), 1, limits::networks_max);
  const auto& nodes = data["nodes"].elements();
  std::string header = "NODE  ";
  for (const api::Value& node : nodes)
    header += fmt::format("{:<{}}", node["id"].integer_or_zero(), networks + 2);
  print_trimmed(header);
  for (const api::Value& node : nodes) {
    std::string line = fmt::format("{:<6}", node["id"].integer_or_zero());
    for (const api::Value& peer : nodes) {
      for (int64_t network = 1; network <= networks; ++network) {
        const auto mark =
            marks.find({node["id"].integer_or_zero(), peer["id"].integer_or_zero(), network});
        line += mark == marks.end() ? '-' : mark->second;
      }
      line += "  ";
    }
    print_trimmed(node["up"].boolean_or_false() ? line : line + "the node is down");
  }
  std::string legend = "\nOne mark for each network:\n";
  for (const auto& [name, mark] : state_marks) legend += fmt::format("{} {}  ", mark, name);
  print_trimmed(legend + "- none");
  for (const int64_t network : drained) fmt::print("Network {} is drained.\n", network);
}

int show_networks(Remote& remote, const std::string& node) {
  const auto data =
      remote.get(node.empty() ? "SpNetworksList" : "SpNodeNetworks/" + api::path_part(node));
  if (!data.ok()) return remote.failed(data.error());
  if (!node.empty() || remote.output.format != Format::table)
    return remote.print((*data)["ways"], way_columns);
  print_network_matrix(*data);
  return exit_done;
}

bool may_have_hosts_or_guests(Remote& remote) {
  const auto hosts = remote.get("SpHostsList");
  if (!hosts.ok() || !hosts->elements().empty()) return true;
  const auto clusters = remote.get("ClustersList");
  // The list also has the clusters of other sites.
  const auto is_member = [](const api::Value& row) { return !row["clusterId"].is_null(); };
  return !clusters.ok() || std::ranges::any_of((*clusters)["clusters"].elements(), is_member);
}

// The beacons probe only the ways between nodes.
void warn_of_unchecked_ways(uint64_t network) {
  fmt::print(stderr,
             "sp-node: warning: only the nodes were checked. Before you stop network {}, check "
             "that all hosts and guests reach another one: see WORK ON A SWITCH in "
             "sp-networks(7)\n",
             network);
}

// The cluster does not know to which switch these addresses lead.
void warn_of_fixed_addresses(Remote& remote, uint64_t network) {
  std::vector<std::string> addresses;
  if (const auto config = remote.config(); config.ok() && !config->floating_address.empty())
    addresses.push_back(config->floating_address);
  if (const auto portals = remote.get("SpTargetPortals"); portals.ok()) {
    for (const api::Value& portal : portals->elements())
      addresses.push_back(portal["address"].text_or_empty());
  }
  if (addresses.empty()) return;
  fmt::print(stderr,
             "sp-node: warning: portals and the floating address of the API do not move. Before "
             "you stop network {}, check who needs it to reach {}\n",
             network, api::some_of(addresses));
}

int drain_network(Remote& remote, const NetworkValues& values) {
  const uint64_t network = *parse_number(values.network, limits::networks_max);
  const int code = remote.change(
      api::SpNetworkDrain{static_cast<uint32_t>(network), values.end},
      fmt::format("network {} is {}", network, values.end ? "not drained" : "drained"));
  if (code != exit_done || values.end) return code;
  if (may_have_hosts_or_guests(remote)) warn_of_unchecked_ways(network);
  warn_of_fixed_addresses(remote, network);
  return code;
}

// The nodes, once each that is up has read its file, and the map has the result.
Result<api::Value> await_reload(Remote& remote, int64_t reloads) {
  const auto deadline = std::chrono::steady_clock::now() + remote.timeout;
  while (true) {
    SP_TRY(api::Value data, remote.get("SpNetworksList"));
    std::vector<std::string> waiting;
    for (const api::Value& node : data["nodes"].elements()) {
      const bool is_done =
          node["reloads"].integer_or_zero() >= reloads && node["agreed"].boolean_or_false();
      if (node["up"].boolean_or_false() && !is_done) waiting.push_back(node["id"].text_or_empty());
    }
    if (waiting.empty()) return data.take("nodes");
    if (std::chrono::steady_clock::now() >= deadline)
      return Error(Code::timed_out,
                   fmt::format("nodes {} have not reported yet; see their logs of sp-beacon",
                               api::some_of(waiting)));
    std::this_thread::sleep_for(reload_poll_interval);
  }
}

// Why a node does not have the addresses that the file on this host gives it, or nothing.
std::string reload_trouble(const api::Value& node, const Config& config) {
  std::string trouble = node["trouble"].text_or_empty();
  if (!trouble.empty()) return trouble;
  const auto listed = config.nodes.find(static_cast<NodeId>(node["id"].integer_or_zero()));
  if (listed == config.nodes.end() || !node["up"].boolean_or_false()) return "";
  const std::vector<std::string> wanted = ips_by_network(listed->second);
  if (std::ranges::equal(wanted, node["addresses"].elements(), {}, {}, &api::Value::text_or_empty))
    return "";
  return fmt::format(
      "uses the addresses of its own file, which differ from {} here: copy the right file to all "
      "nodes",
      config.path);
}

int reload_addresses(Remote& remote) {
  const auto config = remote.config();
  if (!config.ok()) return remote.failed(config.error());
  // The active management service listens at its new address only afterwards.
  remote.use_socket_if_unreachable("SpNetworksList");
  const auto begun = remote.send(plain_post("SpNodesReload"));
  if (!begun.ok()) return remote.failed(begun.error());
  const auto nodes = await_reload(remote, (*begun)["reloads"].integer_or_zero());
  if (!nodes.ok()) return remote.failed(nodes.error());
  int code = exit_done;
  for (const api::Value& node : nodes->elements()) {
    if (const std::string trouble = reload_trouble(node, *config); !trouble.empty())
      code = remote.failed(
          Error(Code::refused, fmt::format("node {} {}", node["id"].integer_or_zero(), trouble)));
  }
  return code != exit_done ? code
                           : remote.told(begun,
                                         "all nodes that are up use the addresses of sp.toml; "
                                         "sp-networks(7) lists the services to restart");
}

}  // namespace

void add_network_verbs(Options& options, Remote& remote, NetworkValues& values) {
  options.verb("networks", "Show the state of each network between each two nodes.")
      .optional_argument("NODE", values.node,
                         "Number or name of a node: list the details of its ways.")
      .run([&remote, &values] { return show_networks(remote, values.node); });
  remote
      .changing(options.verb("drain-network",
                             "Move all traffic away from a network, before work on its switch."))
      .argument("NETWORK", values.network, "Number of the network, 1 to 4.")
      .flag("--end", values.end, "Use the network again.")
      .check([&values]() -> Status {
        const auto network = parse_number(values.network, limits::networks_max);
        if (network.ok() && *network != 0) return {};
        return Error(Code::invalid, fmt::format("NETWORK: '{}' is not a number from 1 to {}",
                                                values.network, limits::networks_max));
      })
      .run([&remote, &values] { return drain_network(remote, values); });
  options.verb("reload", "Let all nodes read the addresses in their sp.toml again.").run([&remote] {
    return reload_addresses(remote);
  });
}

}  // namespace sp::cli
