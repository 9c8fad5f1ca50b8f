// Admission of commands about nodes: what only the leader can judge, because it is not agreed: who
// answers now, and what each node supports.
#include <algorithm>

#include "consensus/beacon/leader.h"
#include "consensus/beacon/old_state.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

// Nothing: it may be proposed. Verdict::refused: `why` says it.
std::optional<Leader::Verdict> Leader::admit_node_command(const Held& held, std::string& why) {
  const map::Map& map = consensus_.state().map();
  const uint32_t needed = map::feature_level_of(held.command);
  if (held.command.is<map::RaiseFeatureLevel>()) {
    // Whoever can connect supports the floor, so no node that is down holds that raise back.
    if (needed > feature_level_least) why = unsupported_by(needed);
    if (why.empty() || SP_PLANTED_BUG(leader_raises_level_unasked)) return std::nullopt;
    return Verdict::refused;
  }
  if (!is_for_services(map) && !may_precede_floor(held.command)) return Verdict::wait;
  // An older node would stop at an entry that it does not know.
  if (needed > map.cluster.feature_level) {
    why = std::string(map::name(held.command)) + " needs feature level " + std::to_string(needed) +
          "; the cluster has " + std::to_string(map.cluster.feature_level) +
          ": upgrade all nodes, then 'sp-node raise-level'";
    return Verdict::refused;
  }
  if (const auto* revoke = held.command.get_if<map::RevokeKey>())
    return admit_revocation(revoke->node, why);
  if (const auto* remove = held.command.get_if<map::RemoveNode>())
    return admit_leaving(held, remove->node, why);
  if (const auto* set = held.command.get_if<map::SetNodeVoting>(); set && !set->voting)
    return admit_leaving(held, set->node, why);
  return std::nullopt;
}

// One after the other, and only while those that are left are enough by themselves.
std::optional<Leader::Verdict> Leader::admit_leaving(const Held& held, NodeId node,
                                                     std::string& why) {
  const raft::Raft& raft = consensus_.raft();
  const auto& nodes = consensus_.state().map().nodes;
  const raft::Config& config = raft.config();
  if (nodes.count(node) == 0) return std::nullopt;  // the state says so
  const bool others_leave =
      std::any_of(config.members.begin(), config.members.end(), [&](const raft::Member& member) {
        const auto row = nodes.find(member.node);
        return member.voter && (row == nodes.end() || !row->second.voting);
      });
  const bool under_way = raft.log().config_index() > raft.commit_index();
  if ((others_leave || under_way || leaving_) && !SP_PLANTED_BUG(leader_lets_voters_leave))
    return Verdict::wait;
  const raft::Member* const member = config.find(node);
  if (member == nullptr) return std::nullopt;
  if (!member->voter) {
    // keep_members() must not promote it meanwhile.
    leaving_ = CommandKey{held.forward.origin, held.forward.origin_start, held.forward.number};
    return std::nullopt;
  }
  why = no_quorum_without(node);
  // A removed node loses its key at once, and its vote only with a later entry. A quorum that needs
  // the vote in between would never be there again.
  if (why.empty() && held.command.get_if<map::RemoveNode>() != nullptr &&
      consensus_.state().map().cluster.node_keys_required)
    why = "node " + std::to_string(node) + " votes, and node keys are required: first run " +
          "'sp-node voting " + std::to_string(node) + " no'";
  if (!why.empty()) {
    SP_PROBE(leader_refuses_to_endanger_quorum);
    return Verdict::refused;
  }
  if (node != options_.self) {
    leaving_ = CommandKey{held.forward.origin, held.forward.origin_start, held.forward.number};
    return std::nullopt;
  }
  hand_over();
  return Verdict::wait;
}

// A revoked voter stays a voter, and is never heard again. The state counts the others by rows that
// may be a moment old, or ahead of the members.
std::optional<Leader::Verdict> Leader::admit_revocation(NodeId node, std::string& why) const {
  const raft::Raft& raft = consensus_.raft();
  const auto& nodes = consensus_.state().map().nodes;
  if (raft.log().config_index() > raft.commit_index()) return Verdict::wait;
  const raft::Member* const member = raft.config().find(node);
  if (member == nullptr || !member->voter || !nodes.contains(node)) return std::nullopt;
  uint32_t voters = 0, left = 0;
  for (const raft::Member& other : raft.config().members) {
    voters += other.voter ? 1 : 0;
    left += other.voter && other.node != node && answers(other) ? 1 : 0;
  }
  if (2 * left > voters) return std::nullopt;
  if (!nodes.at(node).voting && no_quorum_without(node).empty()) return Verdict::wait;  // it leaves
  why = "without node " + std::to_string(node) + ", only " + std::to_string(left) + " of " +
        std::to_string(voters) +
        " voters answer, which is no quorum. Start the other voters, or first remove this node's "
        "vote";
  return Verdict::refused;
}

// In this leadership, lately, and by a process that is still there with its log.
bool Leader::answers(const raft::Member& member) const {
  if (member.node == options_.self) return true;
  const raft::Raft& raft = consensus_.raft();
  const auto progress = raft.progress().find(member.node);
  return progress != raft.progress().end() && progress->second.match > 0 &&
         progress->second.nonce == 0 &&
         host_.clock.now().ns - progress->second.heard_ns <
             io::Duration(limits::node_silent_after).count() &&
         peers_.connected(member.node) && peers_.log_id(member.node) == member.log_id;
}

std::string Leader::no_quorum_without(NodeId node) const {
  const raft::Raft& raft = consensus_.raft();
  uint32_t left = 0, answer = 0;
  for (const raft::Member& other : raft.config().members) {
    if (!other.voter || other.node == node) continue;
    ++left;
    answer += answers(other) ? 1 : 0;
  }
  const std::string name = "node " + std::to_string(node);
  if (left == 0) return name + " is the only one that votes; let another one vote first";
  if (2 * answer > left || SP_PLANTED_BUG(leader_lets_voters_leave)) return "";
  return "without " + name + " there would be no quorum: of the " + std::to_string(left) +
         " others that vote only " + std::to_string(answer) + " answer; bring them back first";
}

// Why not all nodes are known to support the level, or nothing.
std::string Leader::unsupported_by(uint32_t level) const {
  const io::Instant now = host_.clock.now();
  for (const auto& [id, node] : consensus_.state().map().nodes) {
    const auto watch = nodes_.find(id);
    const bool heard =
        watch != nodes_.end() && now - watch->second.heard < limits::node_silent_after;
    const std::string who = "feature level " + std::to_string(level) + " is not possible: node " +
                            std::to_string(id) + " ('" + node.name + "') ";
    if (!heard || watch->second.feature_level == 0)
      return who + "does not answer; bring it back, or remove it from the cluster";
    if (watch->second.feature_level < level)
      return who + "supports levels up to " + std::to_string(watch->second.feature_level) +
             " only, with its beacon and its services that run; upgrade and restart them";
  }
  if (level > options_.feature_level_newest)
    return "feature level " + std::to_string(level) +
           " is not known; this version has levels up to " +
           std::to_string(options_.feature_level_newest);
  return {};
}

}  // namespace sp::beacon
