#include "tools/admin/host_verbs.h"

#include <fmt/format.h>

#include <ctime>
#include <thread>

#include "tools/admin/ticket_io.h"
#include "tools/cli/node_keys.h"
#include "tools/cli/own_host.h"
#include "tools/cli/state_dir.h"

namespace sp::cli {

namespace {

constexpr char host_columns[] =
    "id HOST number, name NAME, state STATE, address ADDRESS, beacon BEACON number, attached "
    "ATTACHED number, version VERSION, key KEY, room ROOM";
constexpr auto host_key_poll_interval = std::chrono::milliseconds(200);

std::string call_on_host(const char* call, const HostValues& values) {
  return fmt::format("{}/{}", call, api::path_part(values.host));
}

Status add_client_host(Remote& remote, const HostValues& values) {
  const auto id = static_cast<NodeId>(values.number.value_or(0));
  return print_new_ticket(
      remote, api::SpHostAdd{.name = values.host, .id = id, .room = values.room}, values.valid_for);
}

int set_room_of_host(Remote& remote, const HostValues& values) {
  const bool has_none = values.room == "-";
  return remote.change(api::SpHostSetRoom{values.host, has_none ? "" : values.room},
                       fmt::format("host {} is in {}", values.host,
                                   has_none ? "neither room" : "room " + values.room));
}

Status invite_client_host(Remote& remote, const HostValues& values) {
  return print_new_ticket(remote, api::SpHostInvite{values.host}, values.valid_for);
}

Status check_may_join(const Remote& remote, const Config& config, const Ticket& ticket,
                      bool replace) {
  if (!map::is_host(ticket.node))
    return Error(Code::refused,
                 fmt::format("the ticket is for node {}. Give it to 'sp-node join'", ticket.node));
  if (ticket.trust.cluster != config.cluster_id)
    return Error(Code::refused,
                 fmt::format("the ticket is for cluster {:016x}, but {} describes cluster {:016x}. "
                             "Copy sp.toml from a node of the ticket's cluster",
                             ticket.trust.cluster, config.path, config.cluster_id));
  const auto own = remote.own(config);
  if (own.ok() && !map::is_host(own->id))
    return Error(Code::refused,
                 fmt::format("this computer is node {} of {}, and cannot be a host too", own->id,
                             config.path));
  if (replace) return {};
  const auto before = own_host(config);
  if (!before.ok()) return before.error().code() == Code::not_found ? Status() : before.error();
  if (before->id == ticket.node) return {};
  return Error(Code::refused,
               fmt::format("this computer is host {} ('{}') already, and nothing was changed. With "
                           "--replace it loses the key of that host, and becomes host {}",
                           before->id, before->name, ticket.node));
}

Result<api::Value> join_as_host(Remote& remote, const HostValues& values) {
  SP_TRY(const Config config, remote.config());
  SP_TRY(const Ticket ticket, read_ticket(values.file));
  SP_CHECK(check_may_join(remote, config, ticket, values.replace));
  const NodeConfig host = host_config(config, ticket.node, ticket.name);
  SP_CHECK(create_state_dir(host.state_dir));
  SP_CHECK(redeem(ticket, *key_store(config, host), std::time(nullptr)));
  SP_CHECK(save_own_host(config, host));
  return api::parse_json(fmt::format(R"({{"ok":true,"id":{}}})", host.id));
}

Result<api::Value> rotate_host_key(Remote& remote, const HostValues& values) {
  SP_CHECK(remote.send(plain_post("SpHostRotateKey", values.host)));
  const auto deadline = std::chrono::steady_clock::now() + remote.timeout;
  while (std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(host_key_poll_interval);
    SP_TRY(api::Value row, remote.get(call_on_host("SpHostDescribe", values)));
    if (row["key"].text_or_empty() == "enrolled") return row;
  }
  return Error(Code::timed_out,
               fmt::format("host {} still has its old key. The rotation continues when its "
                           "sp-block runs and can write its state_dir",
                           values.host));
}

int remove_client_host(Remote& remote, const HostValues& values) {
  return remote.change(api::SpHostRemove{values.host, values.force},
                       fmt::format("host {} removed", values.host));
}

void add_kubernetes_verb(Options& options, Remote& remote, ChartWish& wish) {
  options
      .verb("kubernetes",
            "Let the workers of a Kubernetes join, and print the values of its chart.")
      .argument("TENANT", wish.tenant, "The tenant of that Kubernetes. It is created if necessary.")
      .text("--template", "NAME", wish.template_name,
            "The template of the storage class. Default: the only template.")
      .number("--workers", 0, map::client_hosts_max, wish.workers_max,
              "How many workers may join. Default: 256.")
      .flag("--shares", wish.has_shares,
            "Add a token of the role operator, for ReadWriteMany file systems.")
      .flag("--rotate", wish.rotates, "Give existing tokens new secrets, and print them.")
      .check([&] { return wish.check(); })
      .run([&] {
        const Status printed = print_chart_values(remote, wish);
        return printed.ok() ? 0 : remote.failed(printed.error());
      });
}

}  // namespace

void add_host_verbs(Options& options, Remote& remote, HostValues& values) {
  const auto exit_code_of = [&remote](const Status& status) {
    return status.ok() ? 0 : remote.failed(status.error());
  };
  const std::string host_help = "Number or name of the host.";
  const std::string validity_help = "How long the ticket is valid. Default: 1h.";

  options.verb("list", "List the hosts.")
      .optional_argument("HOST", values.host, "Show only the host with this number or name.")
      .run([&] {
        if (values.host.empty()) return remote.list("SpHostsList", host_columns);
        return remote.show("SpHostDescribe/" + api::path_part(values.host), host_columns);
      });

  remote.creating(options.verb("add", "Add a host, and print the secret ticket that admits it."))
      .argument("NAME", values.host, "Name of the host.")
      .number("--id", map::host_number_first, map::host_number_last, values.number,
              "Client number of the host, 1024 to 3007. Default: the highest free number.")
      .text("--room", "NAME", values.room, "Room of the host, in a cluster with two rooms.")
      .duration("--for", values.valid_for, validity_help)
      .run([&, exit_code_of] { return exit_code_of(add_client_host(remote, values)); });

  remote.changing(options.verb("room", "Set the room of a host, from which the host then reads."))
      .argument("HOST", values.host, host_help)
      .argument("ROOM", values.room, "Name of the room, or - for neither room.")
      .run([&] { return set_room_of_host(remote, values); });

  options.verb("join", "Store a ticket on this computer. sp-block then enrols a new key.")
      .argument("FILE", values.file, "File with the ticket, or - for standard input.")
      .flag("--replace", values.replace, "Join even if this computer is another host already.")
      .run([&] {
        return remote.told(join_as_host(remote, values),
                           "the ticket is stored; the host joins when sp-block runs");
      });

  options.verb("invite", "Print a new ticket for a host that has lost its key.")
      .argument("HOST", values.host, host_help)
      .duration("--for", values.valid_for, validity_help)
      .run([&, exit_code_of] { return exit_code_of(invite_client_host(remote, values)); });

  options.verb("rotate-key", "Replace the key of a host, and wait until the old key is invalid.")
      .argument("HOST", values.host, host_help)
      .run([&] {
        return remote.told(rotate_host_key(remote, values),
                           fmt::format("host {} has a new key", values.host));
      });

  add_kubernetes_verb(options, remote, values.chart);

  Options& removing = options.verb("remove", "Remove a host, and shut it out immediately.");
  removing.argument("HOST", values.host, host_help)
      .flag("--force", values.force,
            "Detach the host's volumes by force. Programs that use them get errors.");
  values.confirmation.add(removing, remote, values.host);
  removing.run([&] { return remove_client_host(remote, values); });
}

}  // namespace sp::cli
