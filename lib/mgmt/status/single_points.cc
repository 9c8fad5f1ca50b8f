// SpStatus: duties that depend on one node, although other nodes could share them.
#include <fmt/format.h>

#include "cluster/map/node_roles.h"
#include "mgmt/planning/cures.h"
#include "mgmt/status/parts.h"

namespace sp::mgmt {

namespace {

constexpr size_t voters_for_one_loss = 3;

}  // namespace

// A voter or a management service that is down has its own finding.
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
  if (voters.size() + may_vote.size() < voters_for_one_loss) return;
  if (voters.size() < voters_for_one_loss)
    findings
        .warn(FindingCode::single_point,
              fmt::format("only {} {} {}, so the loss of one node stops all I/O",
                          voters.size() == 1 ? "node" : "nodes", some_numbers(voters),
                          voters.size() == 1 ? "votes" : "vote"))
        .advise(": let three nodes vote, for example with ", cures::let_vote(may_vote.front()))
        .of_nodes(voters);
  if (managers.size() == 1 && !may_manage.empty())
    findings
        .warn(FindingCode::single_point,
              fmt::format("only node {} runs sp-mgmt, so after its loss nothing can be attached "
                          "or healed: start sp-mgmt on another node too, such as node {}",
                          managers.front(), may_manage.front()))
        .of_nodes(managers);
}

}  // namespace sp::mgmt
