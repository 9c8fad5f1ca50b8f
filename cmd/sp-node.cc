// sp-node: the nodes of the cluster, and the level of features that all of them support.
//   sp-node list | add NODE NAME ADDRESS | remove NODE NODE | voting NODE yes|no | raise-level
//   LEVEL | check-stop NODE | maintenance NODE --for TIME | maintenance NODE --end
//   | networks [NODE] | drain-network NETWORK [--end] | reload | jobs | forget-server NODE SERVER
//   | keys | roles NODE ROLE... | rotate-key NODE | revoke NODE NODE | invite NODE | join FILE
// Exit codes: sp(7).
#include <fmt/format.h>

#include "api/calls/nodes.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/admin/key_verbs.h"
#include "tools/admin/network_verbs.h"
#include "tools/admin/node_list.h"
#include "tools/admin/planned_verbs.h"
#include "tools/cli/remote.h"

using namespace sp;

namespace {

struct Values {
  std::string node, name, address, fault_set, room, voting, level, server;
  bool no_vote = false, force = false;
  cli::Confirmation confirmation;
  bool no_healing = false, no_splitting = false;
};

int add_node(cli::Remote& remote, const Values& v) {
  const auto id = static_cast<NodeId>(*parse_number(v.node, limits::nodes_max));
  const std::optional<bool> voting = v.no_vote ? std::optional(false) : std::nullopt;
  return remote.change(api::SpNodeAdd{id, v.name, v.address, v.fault_set, voting, v.room},
                       fmt::format("node {} added", v.node));
}

int remove_node(cli::Remote& remote, const Values& v) {
  return remote.change(api::SpNodeRemove{v.node, v.force}, fmt::format("node {} removed", v.node));
}

int forget_server(cli::Remote& remote, const Values& v) {
  const auto server = static_cast<uint32_t>(*parse_number(v.server, limits::servers_per_node_max));
  return remote.change(api::SpServerForget{v.node, server},
                       fmt::format("server {} on node {} forgotten", server, v.node));
}

int set_voting(cli::Remote& remote, const Values& v) {
  return remote.change(
      api::SpNodeSetVoting{v.node, v.voting == "yes"},
      fmt::format("node {} {}", v.node, v.voting == "yes" ? "will vote" : "will not vote"));
}

int raise_level(cli::Remote& remote, const Values& v) {
  api::SpFeatureLevelRaise request{static_cast<uint32_t>(*parse_number(v.level, UINT32_MAX))};
  if (v.no_healing) request.healing = false;
  if (v.no_splitting) request.splitting = false;
  return remote.change(request, fmt::format("the feature level is {}", v.level));
}

Status is_number(const char* what, const std::string& text, uint64_t most) {
  auto number = parse_number(text, most);
  return number.ok() ? Status() : std::move(number).error().with(what);
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-node", "List, add, remove and maintain the nodes of the cluster.");
  cli::Remote remote(options);
  cli::PlannedValues planned;
  cli::NetworkValues networks;
  cli::KeyValues keys;
  options.verb("list", "List all nodes, including removed nodes.")
      .optional_argument("NODE", v.node, "Show only the node with this number or name.")
      .run([&] { return cli::list_nodes(remote, v.node); });
  auto& adding = options.verb("add", "Add a new node, or a node that was removed, to the cluster.");
  adding.argument("NODE", v.node, "Number of the node.")
      .argument("NAME", v.name, "Name of the node.")
      .argument("ADDRESS", v.address, "Address of the node's beacon, as ADDRESS:PORT.")
      .text("--fault-set", "NAME", v.fault_set,
            "Fault set of the node: a name for nodes that may fail together, such as a rack.")
      .text("--room", "NAME", v.room, "Room of the node, in a cluster with two rooms.")
      .flag("--no-vote", v.no_vote, "Add the node without a vote in the quorum.");
  adding.check([&] { return is_number("NODE", v.node, limits::nodes_max); });
  remote.creating(adding).run([&] { return add_node(remote, v); });
  auto& removing = options.verb("remove", "Remove a node from the cluster permanently.");
  removing.argument("NODE", v.node, "Number or name of the node.")
      .flag("--force", v.force, "Remove it even if it may use volumes of other members.");
  v.confirmation.add(removing, remote, v.node);
  removing.run([&] { return remove_node(remote, v); });
  remote
      .changing(
          options.verb("forget-server", "Stop expecting a server that is down and has no disk."))
      .argument("NODE", v.node, "Number or name of the node.")
      .argument("SERVER", v.server, "Number of the server on that node.")
      .check([&] { return is_number("SERVER", v.server, limits::servers_per_node_max); })
      .run([&] { return forget_server(remote, v); });
  auto& voting = options.verb("voting", "Set whether a node has a vote in the quorum.");
  voting.argument("NODE", v.node, "Number or name of the node.")
      .argument("VOTING", v.voting, "yes or no.");
  voting.check([&]() -> Status {
    if (v.voting == "yes" || v.voting == "no") return {};
    return Error(Code::invalid, "VOTING: '" + v.voting + "' is neither yes nor no");
  });
  remote.changing(voting).run([&] { return set_voting(remote, v); });
  auto& raising =
      options.verb("raise-level", "Raise the feature level, after all nodes have been upgraded.");
  raising.argument("LEVEL", v.level, "New feature level. The level cannot be lowered again.");
  raising.flag("--no-healing", v.no_healing, "Turn healing off in the same step.");
  raising.flag("--no-splitting", v.no_splitting,
               "Turn the splitting of disk sets off in the same step.");
  raising.check([&] { return is_number("LEVEL", v.level, UINT32_MAX); });
  raising.run([&] { return raise_level(remote, v); });
  cli::add_planned_verbs(options, remote, planned);
  cli::add_network_verbs(options, remote, networks);
  options.verb("jobs", "List the background jobs of the active management service.").run([&] {
    return remote.list("SpJobs", cli::columns::jobs);
  });
  cli::add_key_verbs(options, remote, keys);
  return options.execute(argc, argv);
}
