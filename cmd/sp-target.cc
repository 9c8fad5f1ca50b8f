// sp-target: volumes for hosts that speak NVMe/TCP or iSCSI.
//   sp-target add-group | delete-group | add-portal | delete-portal | base-name
//   sp-target add-host | update-host | delete-host | secrets | recover-secrets
//   sp-target export | unexport | move | balance
//   sp-target groups | portals | hosts | exports | sessions
// Exit codes: sp(7).
#include "cluster/map/target_rules.h"
#include "platform/base/limits.h"
#include "tools/exports/verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  targetctl::Values v;
  cli::Options options("sp-target", "Export volumes to hosts over NVMe/TCP or iSCSI.");
  cli::Remote remote(options);
  const char* const group = "Name of the target group.";
  const char* const host = "NQN or iSCSI name of the host.";
  const auto verb = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return options.verb(name, help).run([&, work] { return work(remote, v); });
  };
  const auto change = [&](const char* name, const char* help, auto work) -> cli::Options& {
    cli::Options& made = verb(name, help, work);
    return std::string_view(name).starts_with("add-") ? remote.creating(made)
                                                      : remote.changing(made);
  };
  const auto of_host = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return change(name, help, work)
        .argument("NAME", v.name, host)
        .list("--network", "NET", v.networks,
              "Allow the host to connect from this network. A host without networks may connect "
              "from anywhere.")
        .text("--user", "USER", v.user, "CHAP user name of the host (iSCSI only).")
        .text("--secret-file", "FILE", v.secret_file,
              "File with the secret that authenticates the host.")
        .text("--target-user", "USER", v.target_user, "CHAP user name of the target (iSCSI only).")
        .text("--target-secret-file", "FILE", v.target_secret_file,
              "File with the secret that authenticates the target to the host.")
        .check([&] { return targetctl::check_host(v); });
  };
  const auto addresses = [&] { return targetctl::check_addresses(v); };
  const auto exporting = [&] { return targetctl::check_export(v); };

  change("add-group", "Create a target group: a set of portals that serve the same exports.",
         targetctl::add_group)
      .argument("GROUP", v.group, group)
      .choice("--protocol", {"nvmf", "iscsi"}, v.protocol,
              "Protocol of the group: NVMe/TCP or iSCSI.")
      .required()
      .list(
          "--address", "ADDRESS", v.addresses,
          "Floating address of the whole group, as IP[/PREFIX][:PORT]. Give one for each network.")
      .check(addresses);
  change("delete-group", "Delete a target group and its portals.", targetctl::delete_group)
      .argument("GROUP", v.group, group);
  change("add-portal", "Add a portal (an address where hosts connect) to a group.",
         targetctl::add_portal)
      .argument("GROUP", v.group, group)
      .argument("ADDRESS", v.address,
                "Address of the portal, as IP[/PREFIX][:PORT]. Write IPv6 as [IP]/PREFIX:PORT.")
      .number("--node", 1, limits::nodes_max, v.node,
              "Home node of the portal (default: none, the portal belongs to the whole group).")
      .number("--instance", 1, map::targets_per_node_max(map::Protocol::nvmf), v.instance,
              "Number of the target service on the home node (default 1).")
      .flag("--fixed", v.fixed,
            "Never move the address to another node: the home node has this IP permanently.")
      .check(addresses);
  change("delete-portal", "Delete a portal.", targetctl::delete_portal)
      .argument(
          "ADDRESS", v.address,
          "Address of the portal, as IP:PORT. PORT is optional if the IP has only one portal.")
      .check(addresses);
  of_host("add-host", "Add a host (an initiator) that volumes can be exported to.",
          targetctl::add_host);
  of_host("update-host", "Change the networks, user names or secrets of a host.",
          targetctl::update_host)
      .list("--remove-network", "NET", v.networks_removed,
            "Remove this network from the networks of the host.")
      .flag("--no-secret", v.no_secret,
            "Remove the secrets and user names of both the host and the target.")
      .flag("--no-target-secret", v.no_target_secret,
            "Remove the secret and the user name of the target.")
      .check([&] { return targetctl::check_host_change(v); });
  change("delete-host", "Delete a host.", targetctl::delete_host).argument("NAME", v.name, host);
  change("export", "Export volumes or snapshots, or add hosts to their exports.",
         targetctl::export_volumes)
      .arguments("VOLUME", v.volumes, "Volumes or snapshots.")
      .text("--group", "GROUP", v.group,
            "Target group that serves the volumes. Required if several groups could serve them.")
      .list("--host", "NAME", v.hosts, "Allow this host to use the volumes. Can be repeated.")
      .flag("--all-hosts", v.all_hosts,
            "Allow every host that can reach a portal to use the volumes.")
      .flag("--read-only", v.read_only, "Make the exports read-only for all hosts.")
      .flag("--read-write", v.read_write,
            "Allow hosts to write (the default for a new export of a volume).")
      .choice("--physical-block", {"512", "4096"}, v.physical_block,
              "Physical block size that hosts see, in bytes (default 4096 for a new export).")
      .text("--wait-for-room", "DURATION", v.wait_for_room,
            "How long a write waits on full disks: a duration, forever, or default (wait_for_room "
            "in sp.toml). Use 0 for ESXi.")
      .flag("--force", v.force,
            "Fence a client that has a volume read-write. Also allow a change of the rights or the "
            "block size of an export that has hosts.")
      .check(exporting);
  change("unexport", "Delete exports, or remove hosts from them.", targetctl::unexport)
      .arguments("VOLUME", v.volumes, "Volumes or snapshots.")
      .list("--host", "NAME", v.hosts,
            "Remove only this host, and keep the exports. Can be repeated.")
      .flag("--all-hosts", v.all_hosts,
            "Undo 'export --all-hosts'. Hosts that were added with --host keep their access.")
      .flag("--force", v.force, "Continue even if a host that loses access is connected.");
  change("move", "Move an export or a share to another service.", targetctl::move_export)
      .argument("VOLUME", v.volume, "The exported volume or snapshot.")
      .text("--to", "NODE[.K]", v.to,
            "Move it to service K of this node (default: the service with the fewest exports).")
      .check(exporting);
  verb("balance", "Spread exports and shares evenly over the services.", targetctl::balance)
      .flag("--dry-run", v.dry_run, "List the moves, but do not carry them out.");
  change("base-name", "Show or set the prefix of the names of iSCSI targets.", targetctl::base_name)
      .optional_argument("IQN", v.name, "New prefix, such as iqn.2026-01.com.example.");
  verb("secrets", "Show whether the secrets of hosts are sealed, and which nodes can open them.",
       targetctl::secrets);
  verb("recover-secrets", "Let the nodes open sealed secrets again after node keys were lost.",
       targetctl::recover_secrets)
      .text("--recovery-key", "FILE", v.recovery_key,
            "File with the recovery key; - is standard input. Default: the key of this node.");
  verb("groups", "List the target groups.", targetctl::groups);
  verb("portals", "List the portals and the services that hold them.", targetctl::portals);
  verb("hosts", "List the hosts that were added.", targetctl::hosts);
  verb("exports", "List the exports and the services that own them.", targetctl::exports);
  verb("sessions", "List the sessions of the connected hosts.", targetctl::sessions)
      .flag("--refused", v.refused,
            "List only the sessions in which the target refused a command.");
  return options.execute(argc, argv);
}
