// Nodes and members: who is silent, who is new, who may vote.
#include <algorithm>

#include "cluster/map/rooms.h"
#include "consensus/beacon/leader.h"
#include "consensus/beacon/old_state.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

namespace {

constexpr auto propose_again_after = std::chrono::milliseconds(500);
constexpr auto tell_of_low_level_after = std::chrono::seconds(10);
constexpr auto change_members_every = std::chrono::milliseconds(100);

bool same_configuration(const map::Node& a, const map::Node& b) {
  return a.name == b.name && a.fault_set == b.fault_set && a.address == b.address &&
         a.other_addresses == b.other_addresses && a.room == b.room;
}

}  // namespace

void Leader::watch_nodes() {
  const io::Instant now = host_.clock.now();
  nodes_[options_.self].heard = now;
  // A node may be added again with other addresses.
  for (const auto& [id, node] : consensus_.state().map().removed_nodes)
    if (const auto watch = nodes_.find(id); watch != nodes_.end()) watch->second.networks = {};
  for (const auto& [id, node] : consensus_.state().map().nodes) {
    NodeWatch& watch =
        nodes_
            .try_emplace(id, NodeWatch{io::Instant{INT64_MIN / 2}, {}, io::Instant{INT64_MIN / 2}})
            .first->second;
    watch_log(node, watch);
    if (now - watch.proposed < propose_again_after) continue;
    const bool silent = now - watch.heard > limits::node_silent_after;
    const bool is_out = silent || watch.log.is_taken_out;
    if (node.up && is_out) {
      host_.log.warning(
          silent ? "a node is silent: declared down" : "a node is stuck: declared down",
          {{"node", id}});
      watch.proposed = now;
      events_.propose(map::NodeDown{id});
    } else if (!node.up && !is_out && watch.heard > began_) {
      host_.log.info("a node is heard", {{"node", id}});
      watch.proposed = now;
      events_.propose(map::NodeUp{id});
    }
  }
}

// Only a group that was made by an explicit bootstrap ever has a leader, so whoever leads an empty
// state fills it.
void Leader::keep_nodes() {
  const io::Instant now = host_.clock.now();
  const map::Map& map = consensus_.state().map();
  if (put_nodes_at_.ns != INT64_MIN && now - put_nodes_at_ < propose_again_after) return;
  if (map.cluster.id == 0) {
    put_nodes_at_ = now;
    events_.propose(map::InitCluster{options_.cluster, options_.cluster_name});
    return;
  }
  // A new cluster begins with everything that its first node knows.
  if (map.nodes.empty() && map.cluster.feature_level < options_.feature_level_newest) {
    put_nodes_at_ = now;
    events_.propose(map::RaiseFeatureLevel{options_.feature_level_newest});
    return;
  }
  if (!is_for_services(map)) {
    put_nodes_at_ = now;
    events_.propose(step_to_floor(map));
    return;
  }
  for (const map::Node& node : wanted_nodes()) {
    const auto known = map.nodes.find(node.id);
    if (known != map.nodes.end() && same_configuration(known->second, node)) continue;
    if (map.removed_nodes.count(node.id) != 0 && !SP_PLANTED_BUG(state_puts_removed_nodes))
      continue;
    put_nodes_at_ = now;
    events_.propose(map::PutNode{node});
  }
}

// Only a leader of an earlier release leaves the level below the floor.
void Leader::tell_of_low_level() {
  const raft::Raft& raft = consensus_.raft();
  const map::Map& map = consensus_.state().map();
  const bool is_current = raft.leader() != 0 && consensus_.processed() == raft.last_index();
  if (!is_current || map.nodes.empty() || is_for_services(map)) {
    level_low_since_ = host_.clock.now();
  } else if (host_.clock.now() - level_low_since_ >= tell_of_low_level_after) {
    level_low_since_ = host_.clock.now();
    host_.log.error(
        "the services of this node wait, because the feature level is too low for this release: "
        "run 'sp-node raise-level' on a node that is not upgraded",
        {{"level", map.cluster.feature_level}, {"needed", feature_level_least}});
  }
}

// The leader's sp.toml introduces nodes. But servers are dialled at the addresses of their node, so
// an outdated file must not change these: only a node's own file does. The same holds for its room,
// which decides where copies are.
std::vector<map::Node> Leader::wanted_nodes() const {
  const map::Map& map = consensus_.state().map();
  std::vector<map::Node> nodes = options_.nodes;
  for (const auto& [id, known] : map.nodes) {
    auto node = std::ranges::find(nodes, id, &map::Node::id);
    if (node == nodes.end()) node = nodes.insert(node, known);
    node->other_addresses = known.other_addresses;
    node->address = known.address;
    node->room = known.room;
    const auto watch = nodes_.find(id);
    if (watch == nodes_.end() || watch->second.networks.address.empty()) continue;
    node->address = watch->second.networks.address;
    node->other_addresses = watch->second.networks.other_addresses;
    node->room = watch->second.networks.room.text;
  }
  // The node reports why (Addresses::conflict_with).
  for (map::Node& node : nodes)
    if (!map::why_not_room(map, node.id, node.room).empty())
      node.room = map::room_of_node(map, node.id);
  return nodes;
}

// One change at a time; Raft refuses what cannot be, and the next look tries again.
void Leader::keep_members() {
  const io::Instant now = host_.clock.now();
  if (members_changed_.ns != INT64_MIN && now - members_changed_ < change_members_every) return;
  const raft::Raft& raft = consensus_.raft();
  if (raft.log().config_index() > raft.commit_index() && !SP_PLANTED_BUG(raft_two_changes_at_once))
    return;
  const auto& nodes = consensus_.state().map().nodes;
  const auto leaves = [&nodes](const raft::Member& member) {
    return member.voter && (!nodes.contains(member.node) || !nodes.at(member.node).voting);
  };
  if (std::ranges::none_of(raft.config().members, leaves))
    leave_index_ = 0;
  else if (leave_index_ == 0)
    leave_index_ = raft.commit_index();
  const auto change = wanted_change();
  if (!change) return;
  leave_index_ = 0;
  members_changed_ = now;
  if (change->node == options_.self) {
    hand_over();
    return;
  }
  host_.log.info("changing the members",
                 {{"node", change->node}, {"change", static_cast<int>(change->kind)}});
  consensus_.submit(raft::ChangeMembers{++last_tag_, *change});
}

// The next step from the members that are to those that the agreed nodes ask for.
std::optional<raft::MemberChange> Leader::wanted_change() const {
  using Kind = raft::MemberChange::Kind;
  const raft::Raft& raft = consensus_.raft();
  const auto& nodes = consensus_.state().map().nodes;
  if (nodes.empty()) return std::nullopt;  // a new cluster: keep_nodes has yet to add them
  // A change counts at once, and another voter may have failed since a leave was agreed: until that
  // one is back, the node that leaves votes on. A leader only hands over. A voter that is cut off
  // seems to answer for another second, so a voter counts only if it has stored the agreed leave.
  const auto is_current = [&](const raft::Member& voter) {
    if (voter.node == options_.self) return true;
    return answers(voter) && raft.progress().at(voter.node).match >= leave_index_;
  };
  const auto may_leave = [&](const raft::Member& member) {
    if (!member.voter || member.node == options_.self) return true;
    uint32_t left = 0, current = 0;
    for (const raft::Member& other : raft.config().members) {
      if (!other.voter || other.node == member.node) continue;
      ++left;
      current += is_current(other) ? 1 : 0;
    }
    return 2 * current > left || SP_PLANTED_BUG(leader_lets_voters_leave);
  };
  for (const raft::Member& member : raft.config().members) {
    if (nodes.count(member.node) == 0 && may_leave(member))
      return raft::MemberChange{Kind::remove, member.node, 0};
  }
  for (const auto& [id, node] : nodes) {
    const raft::Member* member = raft.config().find(id);
    // For this no word of the node is needed: it may be gone.
    if (member != nullptr && member->voter && !node.voting && may_leave(*member))
      return raft::MemberChange{Kind::remove, id, 0};
    const uint64_t log_id = id == options_.self ? consensus_.log_id() : peers_.log_id(id);
    if (log_id == 0) continue;
    if (member == nullptr && peers_.is_of_other_group(id, raft.config())) continue;
    if (member == nullptr) return raft::MemberChange{Kind::add_learner, id, log_id};
    if (member->log_id != log_id) {
      SP_PROBE(leader_replaces_member_with_new_log);
      return raft::MemberChange{Kind::remove, id, 0};
    }
    const auto progress = raft.progress().find(id);
    const bool level = progress != raft.progress().end() && progress->second.match > 0 &&
                       progress->second.match + limits::raft_promote_lag_max >= raft.last_index();
    // The change counts at once: a quorum may then need this node.
    if (!member->voter && node.voting && level && answers(*member) && !leaving_)
      return raft::MemberChange{Kind::promote, id, 0};
  }
  return std::nullopt;
}

// False: done a moment ago, wait for it.
bool Leader::hand_over() {
  const io::Instant now = host_.clock.now();
  if (handed_over_.ns != INT64_MIN && now - handed_over_ < limits::election_timeout_max)
    return false;
  handed_over_ = now;
  SP_PROBE(leader_hands_over_before_leaving);
  host_.log.info("this node is to leave those that vote: handing leadership over", {});
  consensus_.submit(raft::Transfer{++last_tag_, 0});
  return true;
}

void Leader::stranger(const raft::Member& member) {
  // keep_members sees the same when the node has greeted; here it only becomes visible.
  host_.log.warning("a member answers with another log: it is removed and added again",
                    {{"node", member.node}});
}

}  // namespace sp::beacon
