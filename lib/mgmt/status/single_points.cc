// SpStatus: duties that depend on one node.
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/node_roles.h"
#include "cluster/map/shape.h"
#include "mgmt/planning/cures.h"
#include "mgmt/status/parts.h"

namespace sp::mgmt {

namespace {

constexpr size_t voters_for_one_loss = 3;

bool writes_with_one_copy(const map::Map& map) {
  return std::ranges::any_of(map.groups, [](const auto& group) {
    return group.second.copies > 1 && group.second.min_copies == 1;
  });
}

void note_one_server(const map::Map& map, NodeId server, Findings& findings) {
  findings
      .note(FindingCode::single_point,
            fmt::format("node {} is the only server: all I/O waits while it is down, and its loss "
                        "is the loss of all data{}",
                        server,
                        writes_with_one_copy(map)
                            ? "; while a drive is down, new writes may have one copy"
                            : ""))
      .of_node(server);
}

void note_two_servers(const map::Map& map, const std::vector<NodeId>& servers, Findings& findings) {
  findings
      .note(
          FindingCode::single_point,
          fmt::format("nodes {} are the only servers: while one is down, {}", some_numbers(servers),
                      writes_with_one_copy(map)
                          ? "new writes have one copy, and no further failure is survived"
                          : "writes wait"))
      .of_nodes(servers);
}

}  // namespace

// A voter or a management service that is down has its own finding. Too few nodes with a role are
// the choice of an administrator, so that is a note. But a second server is there for the loss of
// the first, which takes a witness.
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
  const std::vector<NodeId> servers = map::nodes_of(map::nodes_with_disks(map));
  if (servers.size() == 1) return note_one_server(map, servers.front(), findings);
  if (map.nodes.size() == 1) return;
  const bool is_pair = servers.size() == 2;
  if (is_pair && voters.size() >= voters_for_one_loss) note_two_servers(map, servers, findings);
  const bool has_voters = voters.size() + may_vote.size() >= voters_for_one_loss;
  if (voters.size() < voters_for_one_loss) {
    Finding& finding = findings.add(
        has_voters || is_pair ? Severity::warning : Severity::note, FindingCode::single_point,
        fmt::format("only {} {} {}, so the loss of one node stops all I/O",
                    voters.size() == 1 ? "node" : "nodes", some_numbers(voters),
                    voters.size() == 1 ? "votes" : "vote"));
    finding.of_nodes(voters);
    if (has_voters)
      finding.advise(": let three nodes vote, for example with ",
                     cures::let_vote(may_vote.front()));
    else if (is_pair)
      finding.text += ": add a witness, which is a third node that only votes";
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
