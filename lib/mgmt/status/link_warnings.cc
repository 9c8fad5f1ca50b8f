#include "mgmt/status/link_warnings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "platform/base/units.h"

namespace sp::mgmt {

using wire::LinkFault;

LinkWarnings::LinkWarnings(const Reports& reports) {
  for (const member::ServiceReport& report : reports)
    if (!report.node.links.bad.empty()) news_ = report.node.links;
}

bool LinkWarnings::is_apart(NodeId node) const {
  return std::ranges::count(news_.apart, node) != 0;
}

const wire::BadLink* LinkWarnings::link_to_leader(NodeId node) const {
  const auto found = std::ranges::find_if(news_.bad, [node](const wire::BadLink& link) {
    return link.fault == LinkFault::beacons && link.to == node;
  });
  return found == news_.bad.end() ? nullptr : &*found;
}

std::string LinkWarnings::why_apart(NodeId node) const {
  std::set<NodeId> cut_from, cut_to, lossy, slow, on_trial;
  uint32_t trial_left_ms = 0;
  for (const wire::BadLink& link : news_.bad) {
    if (link.from != node && link.to != node) continue;
    const NodeId other = link.from == node ? link.to : link.from;
    if (link.fault == LinkFault::cut) (link.to == node ? cut_from : cut_to).insert(other);
    if (link.fault == LinkFault::lossy) lossy.insert(other);
    if (link.fault == LinkFault::slow) slow.insert(other);
    if (link.fault == LinkFault::on_trial) on_trial.insert(other);
    trial_left_ms = std::max(trial_left_ms, link.trial_left_ms);
  }
  std::vector<std::string> reasons;
  const auto say = [&reasons](const char* before, const std::set<NodeId>& nodes,
                              const std::string& after) {
    if (nodes.empty()) return;
    reasons.push_back(fmt::format("{}node{} {}{}", before, nodes.size() == 1 ? "" : "s",
                                  api::some_numbers(nodes), after));
  };
  if (cut_from == cut_to) {
    say("its servers have no connection with ", cut_from, "");
  } else {
    say("", cut_from, " cannot connect to its servers");
    say("it cannot connect to the servers of ", cut_to, "");
  }
  say("packets to and from ", lossy, " are lost");
  say("packets to and from ", slow, " are slow");
  if (reasons.empty())
    say("it reaches ", on_trial,
        " again, and returns in " +
            format_duration(std::chrono::seconds(trial_left_ms / 1000 + 1)));
  return fmt::format("{}", fmt::join(reasons, "; "));
}

void LinkWarnings::find_slow_links(const map::Map& map, Findings& findings) const {
  const auto is_in_use = [&](NodeId node) {
    return map.nodes.contains(node) && map.nodes.at(node).up && !is_apart(node);
  };
  std::map<NodeId, std::set<NodeId>> far_ends;
  for (const wire::BadLink& link : news_.bad) {
    if (link.fault == LinkFault::slow && is_in_use(link.from) && is_in_use(link.to))
      far_ends[link.from].insert(link.to);
  }
  for (const auto& [id, others] : far_ends) {
    Finding& finding = findings.warn(
        FindingCode::network_slow,
        fmt::format("packets between node {} ({}) and node{} {} are slow; its disks stay in use",
                    id, map.nodes.at(id).name, others.size() == 1 ? "" : "s",
                    api::some_numbers(others)));
    finding.of_node(id);
    if (others.size() == 1) finding.of_nodes(others);
  }
}

void LinkWarnings::find(const map::Map& map, Findings& findings) const {
  find_slow_links(map, findings);
  for (const NodeId id : news_.apart) {
    const auto node = map.nodes.find(id);
    if (node == map.nodes.end() || !node->second.up) continue;
    const auto disks = disks_where(map, [id](const auto& disk) { return disk.server.node == id; });
    findings
        .warn(FindingCode::node_apart,
              fmt::format("node {} ({}) is set apart{}: {}", id, node->second.name,
                          with_disks(disks), why_apart(id)))
        .of_node(id);
  }
}

}  // namespace sp::mgmt
