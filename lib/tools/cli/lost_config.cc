#include "tools/cli/lost_config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "cluster/map/map.h"
#include "cluster/map/node_addresses.h"
#include "tools/cli/config.h"

namespace sp::cli {

namespace {

constexpr const char* comments =
    "# Made from the agreed state of the cluster. Before you use it:\n"
    "#  - The secrets are not in it. Copy key_file and token_file from a node that has them. If\n"
    "#    none has, make new ones, the same on all nodes (umask 077):\n"
    "#      openssl rand -hex 32 >/etc/sp/key; openssl rand -hex 16 >/etc/sp/token\n"
    "#  - state_dir, block_dir, wait_for_room and table_memory are the usual ones. Where they "
    "were\n"
    "#    others, write them in: the beacon looks for beacon.log in state_dir.\n"
    "#  - disk_secret, cert_file and tls_port are not in it either. Write them in if they were "
    "set.\n"
    "#    Without the right disk_secret, encrypted disks are locked: do not make a new secret.\n";

std::string comment_on_journals(const std::set<NodeId>& nodes) {
  if (nodes.empty()) return "";
  return fmt::format(
      "#  - Any journals of hard disks that were not scanned are missing, on node{} {}. Run\n"
      "#    'sp-disk-scan --journals' there, and list them in 'journals' of that node.\n",
      nodes.size() == 1 ? "" : "s", fmt::join(nodes, ", "));
}

NodeConfig node_of(const map::Node& row) {
  NodeConfig node;
  node.id = row.id;
  node.name = row.name;
  node.fault_set = row.fault_set;
  node.room = row.room;
  node.voting = row.voting;
  if (const auto address = io::Address::parse(row.address); address.ok()) {
    node.address = address->host;
    node.beacon_port = address->port;
  }
  const map::NodeIps ips = map::ips_of(row);
  node.other_addresses.assign(ips.begin() + 1, ips.end());
  return node;
}

}  // namespace

std::string lost_config(const map::Map& map, const std::map<DiskId, FoundDisk>& found) {
  Config config;
  config.cluster_name = map.cluster.name;
  config.cluster_id = map.cluster.id;
  config.key_file = "/etc/sp/key";
  config.token_file = "/etc/sp/token";
  for (const auto& [id, row] : map.nodes) config.nodes[id] = node_of(row);
  for (const auto& [id, service] : map.services) {
    const auto node = config.nodes.find(id.node);
    const auto address = io::Address::parse(service.address);
    if (node == config.nodes.end() || !address.ok()) continue;
    if (id.kind == ServiceKind::mgmt) {
      node->second.mgmt = true;
      node->second.api_port = config.api_port = address->port;
    } else if (id.kind == ServiceKind::server) {
      ServerConfig& server = node->second.servers[id.instance];
      server.instance = id.instance;
      server.port = address->port;
    }
  }
  std::set<NodeId> unscanned;
  for (const auto& [id, disk] : map.disks) {
    const auto node = config.nodes.find(disk.server.node);
    if (node == config.nodes.end()) continue;
    const auto server = node->second.servers.find(disk.server.instance);
    const auto here = found.find(id);
    if (server != node->second.servers.end())
      server->second.disks.push_back(here == found.end() ? disk.device : here->second.path);
    if (here != found.end() && !here->second.journal.empty())
      node->second.journals.push_back(here->second.journal);
    if (here == found.end() && !disk.solid_state) unscanned.insert(disk.server.node);
  }
  return comments + comment_on_journals(unscanned) + show_config(config);
}

}  // namespace sp::cli
