#include "tools/admin/key_verbs.h"

#include <fmt/format.h>

#include <cstdio>
#include <ctime>
#include <set>
#include <sstream>
#include <thread>

#include "cluster/map/node_roles.h"
#include "tools/admin/ticket_io.h"
#include "tools/cli/node_keys.h"
#include "tools/cli/state_dir.h"

namespace sp::cli {

namespace {

constexpr char key_columns[] =
    "id NODE number, name NAME, state STATE, roles ROLES, fingerprint FINGERPRINT, since SINCE "
    "time";
constexpr auto rotation_poll_interval = std::chrono::milliseconds(200);

// "server,mgmt" counts as two words, so the column ROLES can be given back.
std::vector<std::string> role_words(const KeyValues& values) {
  std::vector<std::string> words;
  for (const std::string& given : values.roles) {
    std::istringstream in(given);
    for (std::string word; std::getline(in, word, ',');) words.push_back(word);
  }
  return words;
}

Status print_own_key(Remote& remote) {
  SP_TRY(const Config config, remote.config());
  SP_TRY(const NodeConfig node, remote.own(config));
  SP_TRY(const auto keys, load_node_keys(config, node));
  if (keys.empty()) return Error(Code::not_found, "this node has no key yet: start its beacon");
  Table table({{"id", "NODE"}, {"fingerprint", "FINGERPRINT"}});
  table.add({uint64_t{node.id}, keys.front().public_key().fingerprint()});
  table.print(remote.output);
  return {};
}

Result<api::Value> rotate_keys(Remote& remote, const KeyValues& values) {
  std::vector<std::string> nodes;
  if (values.all) {
    SP_TRY(const api::Value rows, remote.get("SpNodeKeys"));
    for (const api::Value& row : rows.elements()) {
      const std::string state = row["state"].text_or_empty();
      if (state == "enrolled" || state == "rotating") nodes.push_back(row["id"].text_or_empty());
    }
    if (nodes.empty()) return Error(Code::refused, "no node has a key. See 'sp-node keys'");
  } else {
    nodes.push_back(values.node);
  }
  std::set<int64_t> pending;
  for (const std::string& node : nodes) {
    SP_TRY(const api::Value answer, remote.send(plain_post("SpNodeRotateKey", node)));
    pending.insert(answer["id"].integer_or_zero());
  }
  const auto deadline = std::chrono::steady_clock::now() + remote.timeout;
  while (std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(rotation_poll_interval);
    SP_TRY(api::Value rows, remote.get("SpNodeKeys"));
    for (const api::Value& row : rows.elements()) {
      if (row["state"].text_or_empty() == "enrolled") pending.erase(row["id"].integer_or_zero());
    }
    if (pending.empty()) return rows;
  }
  return Error(Code::timed_out,
               fmt::format("node {} still has its old key. The rotation continues when its beacon "
                           "runs and can write its state_dir",
                           fmt::join(pending, ", ")));
}

int revoke_node(Remote& remote, const KeyValues& values) {
  const auto answer = remote.send(api::SpNodeRevoke{.node = values.node, .force = values.force});
  if (answer.ok() && !(*answer)["nodeKeysRequired"].boolean_or_false())
    fmt::print(stderr,
               "sp-node: with the cluster key, that host can still pose as another node. "
               "Run 'sp-security require wire'\n");
  return remote.told(answer, fmt::format("node {} revoked", values.node));
}

Status invite_node(Remote& remote, const KeyValues& values) {
  api::SpNodeInvite request{values.node};
  if (!values.roles.empty()) request.roles = role_words(values);
  return print_new_ticket(remote, request, values.valid_for);
}

Result<api::Value> join_cluster(Remote& remote, const KeyValues& values) {
  SP_TRY(const Config config, remote.config());
  SP_TRY(const NodeConfig node, remote.own(config));
  SP_TRY(const Ticket ticket, read_ticket(values.file));
  if (map::is_host(ticket.node))
    return Error(Code::refused, "the ticket is for a host. Give it to 'sp-host join'");
  if (ticket.trust.cluster != config.cluster_id || ticket.node != node.id)
    return Error(
        Code::refused,
        fmt::format("the ticket is for node {} of cluster {:016x}, but this host is node {} "
                    "of cluster {:016x}. Run this command on the invited node",
                    ticket.node, ticket.trust.cluster, node.id, config.cluster_id));
  SP_CHECK(create_state_dir(node.state_dir));
  SP_CHECK(redeem(ticket, *key_store(config, node), std::time(nullptr)));
  return api::parse_json(R"({"ok":true})");
}

}  // namespace

void add_key_verbs(Options& options, Remote& remote, KeyValues& values) {
  const auto exit_code_of = [&remote](const Status& status) {
    return status.ok() ? 0 : remote.failed(status.error());
  };
  const auto check_roles = [&values] { return checked(map::parse_roles(role_words(values))); };
  const std::string node_help = "Number or name of the node.";

  options.verb("keys", "List the key and the roles of each node.")
      .flag("--own", values.own, "Print the fingerprint of this node's key file. Needs no cluster.")
      .run([&, exit_code_of] {
        return values.own ? exit_code_of(print_own_key(remote))
                          : remote.list("SpNodeKeys", key_columns);
      });

  remote.changing(options.verb("roles", "Set which kinds of service a node may run."))
      .argument("NODE", values.node, node_help)
      .arguments("ROLE", values.roles, "voter, server, mgmt, target, client or all.")
      .check(check_roles)
      .run([&] {
        return remote.change(api::SpNodeSetRoles{values.node, role_words(values)},
                             fmt::format("the roles of node {} are set", values.node));
      });

  options.verb("rotate-key", "Replace the key of a node, and wait until the old key is invalid.")
      .optional_argument("NODE", values.node, node_help)
      .flag("--all", values.all, "Replace the keys of all nodes.")
      .check([&]() -> Status {
        if (values.all == values.node.empty()) return {};
        return Error(Code::invalid, "give either NODE or --all");
      })
      .run([&] {
        return remote.told(
            rotate_keys(remote, values),
            values.all ? "all nodes have new keys" : "node " + values.node + " has a new key");
      });

  Options& revoking = options.verb("revoke", "Shut a node out of the cluster immediately.");
  revoking.argument("NODE", values.node, node_help)
      .flag("--force", values.force, "Revoke the node even if volumes will wait for its disks.");
  values.confirmation.add(revoking, remote, values.node);
  revoking.run([&] { return revoke_node(remote, values); });

  options.verb("invite", "Print a secret ticket that admits one host as this node.")
      .argument("NODE", values.node, node_help)
      .list("--roles", "ROLES", values.roles,
            "Roles of the node, separated by commas. Default: unchanged.")
      .duration("--for", values.valid_for, "How long the ticket is valid. Default: 1h.")
      .check(check_roles)
      .run([&, exit_code_of] { return exit_code_of(invite_node(remote, values)); });

  options.verb("join", "Store a ticket on this node. The beacon then enrols a new key.")
      .argument("FILE", values.file, "File with the ticket, or - for standard input.")
      .run([&] {
        return remote.told(join_cluster(remote, values),
                           "the ticket is stored; the node joins when its beacon runs");
      });
}

}  // namespace sp::cli
