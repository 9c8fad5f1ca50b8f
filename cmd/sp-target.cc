// sp-target: volumes for hosts that speak NVMe/TCP or iSCSI.
//   sp-target add-group | delete-group | add-portal | delete-portal | base-name
//   sp-target add-host | update-host | delete-host
//   sp-target export | unexport | move | balance
//   sp-target groups | portals | hosts | exports | sessions
// Exit codes: sp(7).
#include "base/limits.h"
#include "map/target_rules.h"
#include "targetctl/verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  targetctl::Values v;
  cli::Options options("sp-target", "Volumes for hosts that speak NVMe/TCP or iSCSI.");
  cli::Remote remote(options);
  const char* const group = "Name of the group.";
  const char* const host = "The NQN of the host, or its iSCSI name.";
  const auto verb = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return options.verb(name, help).run([&, work] { return work(remote, v); });
  };
  const auto of_host = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return verb(name, help, work)
        .argument("NAME", v.name, host)
        .list("--network", "NET", v.networks, "Where it may come from; none: anywhere.")
        .text("--user", "USER", v.user, "Its name for CHAP.")
        .text("--secret-file", "FILE", v.secret_file, "What it has to prove itself by.")
        .text("--target-user", "USER", v.target_user, "The name of the target for CHAP.")
        .text("--target-secret-file", "FILE", v.target_secret_file,
              "What the target proves itself by.")
        .check([&] { return targetctl::check_host(v); });
  };
  const auto addresses = [&] { return targetctl::check_addresses(v); };
  const auto exporting = [&] { return targetctl::check_export(v); };

  verb("add-group", "Make a group of portals that serve the same exports.", targetctl::add_group)
      .argument("GROUP", v.group, group)
      .choice("--protocol", {"nvmf", "iscsi"}, v.protocol, "What its hosts speak.")
      .required()
      .list("--address", "ADDRESS", v.addresses, "IP[/PREFIX][:PORT] that floats among its nodes.")
      .check(addresses);
  verb("delete-group", "Delete a group with its portals.", targetctl::delete_group)
      .argument("GROUP", v.group, group);
  verb("add-portal", "Give a group, or one of its nodes, an address.", targetctl::add_portal)
      .argument("GROUP", v.group, group)
      .argument("ADDRESS", v.address, "IP[/PREFIX][:PORT]; IPv6 as [IP]/PREFIX:PORT.")
      .number("--node", 1, limits::nodes_max, v.node, "Its home; else it is of the whole group.")
      .number("--instance", 1, map::targets_per_node_max(map::Protocol::nvmf), v.instance,
              "Which service of that node (default 1).")
      .flag("--fixed", v.fixed, "The node has this IP for good: it does not float.")
      .check(addresses);
  verb("delete-portal", "Take an address away.", targetctl::delete_portal)
      .argument("ADDRESS", v.address, "IP:PORT.")
      .check(addresses);
  of_host("add-host", "Make a host known.", targetctl::add_host);
  of_host("update-host", "Change its networks or secrets.", targetctl::update_host)
      .list("--remove-network", "NET", v.networks_removed, "Take this network away.")
      .flag("--no-secret", v.no_secret, "Neither side proves itself.")
      .flag("--no-target-secret", v.no_target_secret, "The target does not prove itself.")
      .check([&] { return targetctl::check_host_change(v); });
  verb("delete-host", "Forget a host.", targetctl::delete_host).argument("NAME", v.name, host);
  verb("export", "Let hosts use volumes or snapshots.", targetctl::export_volumes)
      .arguments("VOLUME", v.volumes, "Volumes or snapshots.")
      .text("--group", "GROUP", v.group, "That serves them; needed where several could.")
      .list("--host", "NAME", v.hosts, "A host that may use them.")
      .flag("--all-hosts", v.all_hosts, "Every host that reaches a portal may.")
      .flag("--read-only", v.read_only, "No host writes.")
      .flag("--read-write", v.read_write, "Hosts write; so it is with a new export.")
      .choice("--physical-block", {"512", "4096"}, v.physical_block,
              "The bytes of a physical block that hosts are told; 4096 with a new export.")
      .flag("--force", v.force, "Take them from a client; change what hosts have already.")
      .check(exporting);
  verb("unexport", "End exports, or take them from some hosts.", targetctl::unexport)
      .arguments("VOLUME", v.volumes, "Volumes or snapshots.")
      .list("--host", "NAME", v.hosts, "Only from this host.")
      .flag("--all-hosts", v.all_hosts, "Only from the hosts that export has not named.")
      .flag("--force", v.force, "Also from hosts that are connected.");
  verb("move", "Give an export to another service.", targetctl::move_export)
      .argument("VOLUME", v.volume, "The volume or snapshot.")
      .text("--to", "NODE[.K]", v.to, "To this one; else to the one with the fewest.")
      .check(exporting);
  verb("balance", "Spread exports evenly over the services.", targetctl::balance)
      .flag("--dry-run", v.dry_run, "Only say what would move.");
  verb("base-name", "Show or set what iSCSI targets begin with.", targetctl::base_name)
      .optional_argument("IQN", v.name, "Like iqn.2026-01.com.example.");
  verb("groups", "All groups.", targetctl::groups);
  verb("portals", "All addresses, and who holds them.", targetctl::portals);
  verb("hosts", "All hosts that are known.", targetctl::hosts);
  verb("exports", "All exports, and who serves them.", targetctl::exports);
  verb("sessions", "The hosts that are connected.", targetctl::sessions)
      .flag("--refused", v.refused, "Only those of which commands were refused.");
  return options.execute(argc, argv);
}
