// What sp-setup --add does beyond the new nodes and drives: the cluster may get another shape.
#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "cluster/map/rooms.h"
#include "tools/setup/shape.h"

namespace sp::setup {

namespace {

constexpr size_t voters_for_a_loss = 3;

// An interrupted run has written its choice into sp.toml, so the next run prefers the same nodes.
struct Addition {
  const ClusterView& view;
  Layout layout;
  std::set<NodeId> voters{};  // in the end

  const cli::Config& config() const { return layout.file.config(); }
  std::vector<cli::NodeConfig> servers(bool cli::NodeConfig::*preferred) const;
  bool are_votes_balanced() const;
  void choose_voters(bool names_shape);
  Status write_votes();
  Status manage_in_both_rooms();
  void advise_on_votes();
  void advise_on_copies();
};

// Those that run, or are about to.
std::vector<cli::NodeConfig> Addition::servers(bool cli::NodeConfig::*preferred) const {
  std::vector<cli::NodeConfig> found;
  for (const auto& [id, node] : config().nodes) {
    const ClusterView::Node* const row = view.node(id);
    if (!node.servers.empty() &&
        (row == nullptr || row->status == "up" || std::ranges::count(layout.nodes, id) != 0))
      found.push_back(node);
  }
  std::stable_partition(found.begin(), found.end(), std::mem_fn(preferred));
  return found;
}

bool Addition::are_votes_balanced() const {
  std::map<std::string, size_t> votes;
  for (const auto& [id, node] : config().nodes) votes[node.room] += voters.contains(id);
  if (votes.size() != 3 || votes[""] != 1 || !voters.contains(layout.file.witness())) return false;
  const size_t last = votes.rbegin()->second;
  return last >= duties_per_room && std::next(votes.begin())->second == last;
}

void Addition::choose_voters(bool names_shape) {
  const std::vector<cli::NodeConfig> ready = servers(&cli::NodeConfig::voting);
  const size_t room_count = rooms_in(config()).size();
  const NodeId witness = layout.file.witness();
  if (witness != 0 && names_shape) {
    std::set<NodeId> chosen = two_of_each_room(ready);
    const bool fits = room_count == 0 ? ready.size() == 2 : chosen.size() == 2 * duties_per_room;
    if (!fits || are_votes_balanced()) return;
    voters = std::move(chosen);
    voters.insert(witness);
  } else if (room_count == 0 && ready.size() >= voters_for_a_loss) {
    // With racks, only the administrator can tell whether more votes in one of them do harm.
    if (!std::ranges::all_of(ready, &std::string::empty, &cli::NodeConfig::fault_set)) return;
    for (const cli::NodeConfig& server : ready)
      if (voters.size() < voters_for_a_loss) voters.insert(server.id);
  }
}

Status Addition::write_votes() {
  const cli::Config before = config();
  for (const bool votes : {true, false}) {
    for (const auto& [id, node] : before.nodes) {
      const ClusterView::Node* const row = view.node(id);
      if (voters.contains(id) != votes || (row != nullptr ? row->voting : node.voting) == votes)
        continue;
      SP_CHECK(layout.file.set_vote(id, votes));
      if (row != nullptr) layout.steps.push_back(fmt::format("{}vote {}", votes ? "" : "un", id));
    }
  }
  return {};
}

Status Addition::manage_in_both_rooms() {
  if (!config().cert_file.empty()) {
    layout.remarks.emplace_back(
        "sp.toml has cert_file, so no further node gets a management service. Each room needs "
        "one; see sp-tls(7)");
    return {};
  }
  for (const NodeId id : two_of_each_room(servers(&cli::NodeConfig::mgmt))) {
    SP_CHECK(layout.file.let_manage(id));
    const auto runs_there = [id](const auto& mgmt) { return mgmt.second.node == id; };
    if (view.node(id) != nullptr && std::ranges::none_of(view.services.mgmt, runs_there))
      layout.steps.push_back(fmt::format("manage {}", id));
  }
  return {};
}

void Addition::advise_on_votes() {
  if (!rooms_in(config()).empty()) return;
  const auto count =
      static_cast<size_t>(std::ranges::count_if(config().nodes, [&](const auto& one) {
        return view.node(one.first) == nullptr || view.node(one.first)->status != "removed";
      }));
  const NodeId witness = layout.file.witness();
  if (witness != 0 && nodes_of(sites_of(layout, view)).size() >= voters_for_a_loss)
    layout.advice.push_back(
        fmt::format("three servers need no witness. It may leave with: sp-setup --remove {} --yes",
                    config().nodes.at(witness).name));
  else if (witness == 0 && voters.size() < voters_wanted(count))
    layout.remarks.push_back(
        fmt::format("{} of {} nodes vote. Consider {} votes; see 'sp-node voting'", voters.size(),
                    count, voters_wanted(count)));
}

// A template that had space for more copies without these nodes has fewer on purpose.
void Addition::advise_on_copies() {
  const std::vector<Site> sites = sites_of(layout, view);
  std::vector<Site> others = sites;
  std::erase_if(others,
                [&](const Site& site) { return std::ranges::count(layout.nodes, site.node) != 0; });
  for (const ClusterView::Template& row : view.templates) {
    const size_t copies = copies_apart(config(), sites, row.group);
    const bool is_plain =
        !row.erasure && row.head_group == row.group && row.tail_group == row.group;
    if (is_plain && copies > row.copies && copies_apart(config(), others, row.group) <= row.copies)
      layout.advice.push_back(fmt::format(
          "to keep {0} copies, run: sp-template update {1} --copies {0}", copies, row.name));
  }
}

}  // namespace

Result<Layout> plan_addition(ConfigText file, const std::vector<Computer>& computers,
                             const ClusterView& view, const std::vector<std::string>& groups) {
  const bool names_room = !std::ranges::all_of(computers, &std::string::empty, &Computer::room);
  const bool names_shape = names_room || std::ranges::any_of(computers, &Computer::is_witness);
  const bool has_level = view.summary.cluster.feature_level >= map::level_of_rooms;
  if (names_shape && !has_level)
    return Error(Code::refused,
                 fmt::format("--room and --witness need feature level {0}; nothing was changed. "
                             "Upgrade all computers, and run 'sp-node raise-level {0}'",
                             map::level_of_rooms));
  const bool had_witness = file.witness() != 0, had_rooms = rooms_in(file.config()).size() >= 2;
  SP_TRY(Layout grown, plan_growth(std::move(file), computers, view, groups));
  if (names_room && !had_rooms) SP_CHECK(check_rooms(grown));
  if (names_shape && !had_witness) SP_CHECK(check_witness(grown));

  Addition plan{view, std::move(grown)};
  bool has_new_room = false;
  for (const auto& [id, node] : plan.config().nodes) {
    const ClusterView::Node* const row = view.node(id);
    if (row != nullptr ? row->voting : node.voting) plan.voters.insert(id);
    has_new_room |= row != nullptr && row->status != "removed" && row->room != node.room;
  }
  if (names_room && has_new_room) plan.layout.steps.emplace_back("reload rooms");
  plan.choose_voters(names_shape);
  SP_CHECK(plan.write_votes());
  if (names_room) SP_CHECK(plan.manage_in_both_rooms());
  warn_of_shape(plan.layout, sites_of(plan.layout, view), plan.voters);
  plan.advise_on_votes();
  if (has_level) plan.advise_on_copies();
  return std::move(plan.layout);
}

}  // namespace sp::setup
