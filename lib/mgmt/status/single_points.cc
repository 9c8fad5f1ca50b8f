// SpStatus: duties that depend on one node.
#include <fmt/format.h>

#include "cluster/map/node_roles.h"
#include "mgmt/planning/cures.h"
#include "mgmt/status/parts.h"

namespace sp::mgmt {

namespace {

constexpr size_t voters_for_one_loss = 3;

}  // namespace

// A voter or a management service that is down has its own finding. Too few nodes with a role are
// the choice of an administrator, so that is a note.
void single_point_warnings(const map::Map& map, Findings& findings) {
  std::vector<NodeId> voters, managers, may_vote, may_manage;
  for (const auto& [id, node] : map.nodes) {
    const auto key = map.node_keys.find(id);
    const bool is_revoked = key != map.node_keys.end() && key->second.is_revoked;
    const uint32_t roles = is_revoked ? 0 : map::roles_of(map, id);
    if (node.voting)
      voters.push_back(id);
    else if ((roles & map::node_role::voter) != 0)
      may_vote.push_back(id);
    if (map.services.contains({ServiceKind::mgmt, id, 1}))
      managers.push_back(id);
    else if ((roles & map::node_role::mgmt) != 0)
      may_manage.push_back(id);
  }
  if (map.nodes.size() == 1) return;
  const bool has_voters = voters.size() + may_vote.size() >= voters_for_one_loss;
  if (voters.size() < voters_for_one_loss) {
    Finding& finding =
        findings.add(has_voters ? Severity::warning : Severity::note, FindingCode::single_point,
                     fmt::format("only {} {} {}, so the loss of one node stops all I/O",
                                 voters.size() == 1 ? "node" : "nodes", some_numbers(voters),
                                 voters.size() == 1 ? "votes" : "vote"));
    finding.of_nodes(voters);
    if (has_voters)
      finding.advise(": let three nodes vote, for example with ",
                     cures::let_vote(may_vote.front()));
    else
      finding.text += ": fewer than three nodes may vote";
  }
  // Without three voters, a second management service would not survive that loss either.
  if (managers.size() == 1 && has_voters)
    findings
        .add(may_manage.empty() ? Severity::note : Severity::warning, FindingCode::single_point,
             fmt::format("only node {} runs sp-mgmt, so after its loss nothing can be attached "
                         "or healed: {}",
                         managers.front(),
                         may_manage.empty()
                             ? "no other node has the role mgmt"
                             : fmt::format("start sp-mgmt on another node too, such as node {}",
                                           may_manage.front())))
        .of_nodes(managers);
}

}  // namespace sp::mgmt
