// The plan by which nodes and hosts leave, and who takes over their duties.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/findings.h"
#include "tools/cli/own_host.h"
#include "tools/setup/change.h"
#include "tools/setup/shape.h"

namespace sp::setup {

namespace {

struct Retirement {
  const ClusterView& view;
  const ClusterUse& use;
  bool are_dead;
  Layout layout;
  std::map<NodeId, std::string> leaving{};  // with their names

  Status add(const std::string& word);
  bool is_in_use(const std::string& address) const;
  Status check_voters_are_up() const;
  Status check_attachments();
  Status pass_votes();
  Status do_without_witness(const std::set<NodeId>& voters);
  Status pass_management();
  std::vector<NodeId> candidates(const std::string& role, const std::set<NodeId>& holders) const;
  Status is_as_said(const std::string& name, bool is_up) const;
};

Status Retirement::is_as_said(const std::string& name, bool is_up) const {
  if (!are_dead || !is_up) return {};
  return Error(Code::refused, name + " is up. Leave out --dead, or switch it off first");
}

bool Retirement::is_in_use(const std::string& address) const {
  return node_called(view, address)->status != "removed" ||
         std::ranges::any_of(view.hosts, [&address](const ClusterView::Host& host) {
           return without_port(host.address) == address;
         });
}

// A node that runs must not give up its vote and its copies while they stand in for another's.
Status Retirement::check_voters_are_up() const {
  if (are_dead) return {};
  for (const auto& [key, node] : view.nodes)
    if (node.voting && node.status == "down" && !leaving.contains(node.id))
      return Error(Code::refused,
                   fmt::format("{0} votes, and is down. Bring it back first, or remove it with "
                               "'sp-setup --remove {0} --dead --yes'",
                               node.name));
  return {};
}

Status Retirement::add(const std::string& word) {
  const cli::Config& config = layout.file.config();
  const ClusterView::Node* const node = node_called(view, word);
  const auto host = std::ranges::find_if(view.hosts, [&word](const ClusterView::Host& one) {
    return one.name == word || std::to_string(one.id) == word || without_port(one.address) == word;
  });
  if (host != view.hosts.end() && (node == nullptr || node->status == "removed")) {
    SP_CHECK(is_as_said(host->name, host->state == "up"));
    if (leaving.emplace(host->id, host->name).second)
      layout.steps.push_back(fmt::format("retire {} host {} {} {}", host->id, host->name,
                                         host->address.empty() ? "-" : without_port(host->address),
                                         cli::host_config(config, host->id, "").state_dir));
    return {};
  }
  if (node == nullptr)
    return Error(
        Code::not_found,
        fmt::format("no node or host is called '{}'. See 'sp-node list' and 'sp-host list'", word));
  SP_CHECK(is_as_said(node->name, node->status == "up"));
  const auto listed = config.nodes.find(node->id);
  if (node->status == "removed" && listed == config.nodes.end()) {
    layout.remarks.push_back(fmt::format("node {} ({}) has left already", node->id, node->name));
    if (const std::string address = without_port(node->address); !are_dead && !is_in_use(address))
      layout.steps.push_back(fmt::format("left {} {} {} {}", node->id, node->name, address,
                                         cli::NodeConfig().state_dir));
    return {};
  }
  if (!leaving.emplace(node->id, node->name).second) return {};
  layout.steps.push_back(fmt::format(
      "retire {} node {} {} {}", node->id, node->name, without_port(node->address),
      listed == config.nodes.end() ? cli::NodeConfig().state_dir : listed->second.state_dir));
  for (const auto& [key, disk] : view.disks) {
    if (disk.node() != node->id) continue;
    layout.leaving.push_back(disk.id);
    layout.steps.push_back(fmt::format("leave {} {} {}", node->id, disk.id, disk.device));
  }
  for (const ClusterUse::Portal& portal : use.portals)
    if (portal.home == node->id)
      return Error(Code::refused, fmt::format("{0} has the portal {1}. Give its hosts another "
                                              "path, and run 'sp-target delete-portal {1}'",
                                              node->name, portal.address));
  return {};
}

// Exports and shares pass to another service by themselves.
Status Retirement::check_attachments() {
  const auto is_served_elsewhere = [this](const std::string& target) {
    return std::ranges::any_of(view.services.clients, [&](const auto& client) {
      return client.second.is_running() && !leaving.contains(client.second.node) &&
             client.second.target.starts_with(target.substr(0, target.find(' ')));
    });
  };
  std::map<NodeId, std::vector<std::string>> in_use;
  for (const ClusterUse::Attachment& row : use.attachments) {
    const NodeId computer = computer_of_client(view, row.client);
    if (!leaving.contains(computer) || (!row.target.empty() && is_served_elsewhere(row.target)))
      continue;
    if (!row.target.empty())
      return Error(Code::refused,
                   fmt::format("only {} serves {}. Start a service like '{}' on another node first",
                               leaving.at(computer), row.volume, row.target));
    in_use[computer].push_back(row.volume);
    layout.steps.push_back(
        fmt::format("detach {} ~{} {} {}", computer, row.global_id, row.client, row.volume));
  }
  if (are_dead || in_use.empty()) return {};
  const auto& [computer, volumes] = *in_use.begin();
  return Error(
      Code::refused,
      fmt::format(
          "{} has {} attached. Move the users, and run 'sp-attach VOLUME --detach --client {}'. "
          "If it will never run again, give --dead",
          leaving.at(computer), api::some_of(volumes), computer));
}

// The nodes that could get a duty, the best one first: in a fault set that has the fewest holders,
// chosen by an earlier run, and with disks. With rooms, only those of a room that lacks a holder.
std::vector<NodeId> Retirement::candidates(const std::string& role,
                                           const std::set<NodeId>& holders) const {
  const auto& nodes = layout.file.config().nodes;
  const bool has_rooms = !rooms_in(layout.file.config()).empty();
  std::map<std::tuple<size_t, bool, bool, NodeId>, NodeId> ranked;
  for (const ClusterUse::Key& key : use.keys) {
    const ClusterView::Node* const row = view.node(key.node);
    if (leaving.contains(key.node) || holders.contains(key.node) || row == nullptr ||
        row->status != "up" || !nodes.contains(key.node) ||
        key.roles.find(role) == std::string::npos)
      continue;
    const cli::NodeConfig& node = nodes.at(key.node);
    const auto in_room = std::ranges::count_if(holders, [&](NodeId holder) {
      return nodes.contains(holder) && nodes.at(holder).room == node.room;
    });
    if (node.id == layout.file.witness() ||
        (has_rooms && (node.room.empty() || static_cast<size_t>(in_room) >= duties_per_room)))
      continue;
    const auto neighbours = std::ranges::count_if(holders, [&](NodeId holder) {
      return !node.fault_set.empty() && nodes.contains(holder) &&
             nodes.at(holder).fault_set == node.fault_set;
    });
    ranked[{neighbours, !node.voting, node.servers.empty(), node.id}] = node.id;
  }
  std::vector<NodeId> ids;
  ids.reserve(ranked.size());
  for (const auto& [rank, id] : ranked) ids.push_back(id);
  return ids;
}

Status Retirement::pass_votes() {
  std::set<NodeId> voters;
  size_t before = 0;
  for (const auto& [key, node] : view.nodes) {
    before += node.voting;
    if (node.voting && !leaving.contains(node.id)) voters.insert(node.id);
  }
  // An interrupted run may have given a vote already, so an even number was one less.
  const size_t possible = voters.size() + candidates("voter", voters).size();
  if (possible == 0) return Error(Code::refused, "no other node could vote. Add a node first");
  const size_t wanted = voters_wanted(std::min(possible, std::max<size_t>(before, 3)));
  while (voters.size() < wanted && !candidates("voter", voters).empty()) {
    const NodeId next = candidates("voter", voters).front();
    SP_CHECK(layout.file.set_vote(next, true));
    layout.steps.push_back(fmt::format("vote {}", next));
    voters.insert(next);
  }
  if (leaving.contains(layout.file.witness())) return do_without_witness(voters);
  if (voters.size() < 3 && before >= 3)
    layout.remarks.emplace_back(
        "fewer than three nodes will vote, so the loss of one can stop the cluster");
  return {};
}

// With two votes, the loss of either server would stop the other.
Status Retirement::do_without_witness(const std::set<NodeId>& voters) {
  if (!rooms_in(layout.file.config()).empty())
    layout.advice.emplace_back(
        "warning: without a witness, the loss of a room stops the other. Add a witness with "
        "'sp-setup --add --witness ADDRESS'");
  if (voters.size() != 2 || !layout.file.config().nodes.contains(*voters.rbegin())) return {};
  layout.steps.push_back(fmt::format("unvote {}", *voters.rbegin()));
  warn_of_shape(layout, sites_of(layout, view), {*voters.begin()});
  return layout.file.set_vote(*voters.rbegin(), false);
}

Status Retirement::pass_management() {
  const cli::Config before = layout.file.config();
  std::set<NodeId> managers;
  size_t count = 0;
  for (const auto& [id, node] : before.nodes) {
    count += node.mgmt;
    if (node.mgmt && !leaving.contains(id)) managers.insert(id);
  }
  if (count == managers.size()) return {};
  const size_t count_max = rooms_in(before).empty() ? mgmt_nodes_max : 2 * duties_per_room;
  // The operator's certificate is not on the other nodes.
  while (before.cert_file.empty() && managers.size() < std::min(count, count_max)) {
    const std::vector<NodeId> next = candidates("mgmt", managers);
    if (next.empty()) break;
    SP_CHECK(layout.file.let_manage(next.front()));
    managers.insert(next.front());
  }
  if (managers.empty())
    return Error(
        Code::refused,
        "no other node could run sp-mgmt. Set up another management service first, by sp-mgmt(8)");
  if (!before.cert_file.empty())
    layout.remarks.emplace_back(
        "sp.toml has cert_file, so no other node takes over the management service. See sp-tls(7)");
  for (const NodeId id : managers)
    if (const auto* const row = view.node(id); row != nullptr && row->status == "up")
      layout.steps.push_back(fmt::format("manage {}", id));
  return {};
}

}  // namespace

Result<Layout> plan_retirement(ConfigText file, const ClusterView& view, const ClusterUse& use,
                               const std::vector<std::string>& names, bool are_dead) {
  Retirement plan{view, use, are_dead, Layout{std::move(file)}};
  for (const std::string& name : names) SP_CHECK(plan.add(name));
  SP_CHECK(plan.check_attachments());
  if (!plan.leaving.empty() && view.node(plan.leaving.begin()->first) != nullptr) {
    SP_CHECK(plan.check_voters_are_up());
    SP_CHECK(plan.pass_votes());
    SP_CHECK(plan.pass_management());
  }
  plan.layout.final_file = plan.layout.file;
  for (const auto& [id, name] : plan.leaving)
    if (plan.layout.file.config().nodes.contains(id))
      SP_CHECK(plan.layout.final_file->remove_node(id));
  return std::move(plan.layout);
}

// NVMe/TCP and iSCSI keep no data in memory. Commands that attach a volume for themselves end with
// their computer, and the moves of sp-mgmt continue after the start.
std::string users_text(const ClusterView& view, const ClusterUse& use) {
  std::string text;
  for (const ClusterUse::Attachment& row : use.attachments) {
    const auto client = view.services.clients.find(std::to_string(row.client));
    if (client == view.services.clients.end() || !client->second.is_running()) continue;
    const NodeId computer = computer_of_client(view, row.client);
    if (computer == row.client || row.target.starts_with("nfs"))
      text +=
          fmt::format("{} {} {}\n", row.guest_of.empty() ? "own" : "guest", computer, row.volume);
  }
  return text;
}

}  // namespace sp::setup
