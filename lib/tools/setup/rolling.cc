#include "tools/setup/rolling.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::setup {

namespace {

constexpr int64_t clock_slack_s = 2;  // a healthy cluster has less than one second

Error not_back(std::string reason) { return Error(Code::transient, std::move(reason)); }

Status check_services(const ClusterView::Services& services, NodeId node, int64_t since_s) {
  for (const auto& [number, mgmt] : services.mgmt)
    if (mgmt.node == node && mgmt.status != "running") return not_back("sp-mgmt is down");
  for (const auto& [number, server] : services.servers) {
    if (server.node != node) continue;
    if (server.status != "running") return not_back(fmt::format("server {} is down", number));
    if (server.started_s.value_or(0) + clock_slack_s < since_s)
      return not_back(fmt::format("server {} has not restarted", number));
    if (!server.pending_disks.empty())
      return not_back(fmt::format("disk {} is behind", server.pending_disks.front()));
  }
  return {};
}

}  // namespace

Result<std::vector<Turn>> restart_order(const ClusterView& view,
                                        const std::string& own_maintenance) {
  enum class Rank { unfinished, node, active_mgmt, host };
  std::map<std::pair<Rank, NodeId>, Turn> ranked;
  for (const auto& [key, node] : view.nodes) {
    if (node.status == "removed") continue;
    Rank rank = view.summary.cluster.active_mgmt == node.id ? Rank::active_mgmt : Rank::node;
    if (!own_maintenance.empty() && node.maintenance == own_maintenance)
      rank = Rank::unfinished;
    else if (!own_maintenance.empty() && node.maintenance_until_s > view.summary.cluster.time_s)
      return Error(Code::transient,
                   fmt::format("{} is in maintenance ('{}'). Finish that work, or run 'sp-node "
                               "maintenance {} --end'",
                               node.name, node.maintenance, node.id));
    ranked[{rank, node.id}] = {node.id, node.name, without_port(node.address), false};
  }
  // CLIENT@MEMBER is a guest, which belongs to another cluster.
  for (const ClusterView::Host& host : view.hosts)
    if (!host.address.empty() && host.name.find('@') == std::string::npos)
      ranked[{Rank::host, host.id}] = {host.id, host.name, without_port(host.address), true};
  std::vector<Turn> turns;
  turns.reserve(ranked.size());
  for (auto& [rank, turn] : ranked) turns.push_back(std::move(turn));
  return turns;
}

Status check_is_back(const ClusterView& view, NodeId computer, int64_t since_s) {
  if (const auto host = std::ranges::find(view.hosts, computer, &ClusterView::Host::id);
      host != view.hosts.end())
    return host->state == "up" ? Status() : not_back("sp-block is down");
  const auto node = view.nodes.find(std::to_string(computer));
  if (node == view.nodes.end())
    return Error(Code::not_found, fmt::format("there is no node or host {}", computer));
  if (node->second.status != "up") return not_back("sp-beacon is down");
  SP_CHECK(check_services(view.services, computer, since_s));
  if (view.summary.sets.degraded != 0)
    return not_back(fmt::format("{} disk sets lack a copy", view.summary.sets.degraded));
  if (view.summary.bands.degraded != 0)
    return not_back(fmt::format("{} bands lack a column", view.summary.bands.degraded));
  return {};
}

}  // namespace sp::setup
