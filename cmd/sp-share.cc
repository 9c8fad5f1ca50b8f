// sp-share: volumes as file systems that hosts mount over NFS.
//   sp-share list [NAME] | create NAME --volume V --address IP --client NET... | update NAME ...
//   | move NAME [--to NODE] | delete NAME NAME
// Exit codes: sp(7).
#include "tools/cli/member_scope.h"
#include "tools/exports/share_verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::ShareValues v;
  cli::Confirmation confirmation;
  cli::Options options("sp-share", "Share volumes as file systems that hosts mount over NFS.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return options.verb(name, help).argument("NAME", v.name, "Name of the share.");
  };
  const auto add_no_wait = [&](cli::Options& to) {
    to.flag("--no-wait", v.no_wait, "Do not wait until the share is served.");
  };
  const auto add_switches = [&](cli::Options& to) {
    to.flag("--read-only", v.read_only.on, "Make the share read-only.");
    to.flag("--no-root-squash", v.no_root_squash.on,
            "Treat root of a client as root on the share (default: as the user nobody).");
    to.flag("--any-port", v.any_port.on,
            "Also accept clients that connect from a port above 1023.");
    add_no_wait(to);
  };
  options.verb("list", "List all shares, or one share.")
      .optional_argument("NAME", v.name, "Name of the share.")
      .run([&] {
        const int code = remote.list_named("SpSharesList", cli::share_columns, v.name);
        return v.name.empty() ? cli::of_one_member(remote, code) : code;
      });

  auto& create = verb("create", "Share a volume, and wait until it is served.");
  create
      .text("--volume", "VOLUME", v.create.volume,
            "Volume to share. It must be empty, or hold ext4 or XFS.")
      .required();
  create
      .text("--address", "ADDRESS", v.create.address,
            "Address of the share, as IP[/PREFIX]. Nothing else may use it.")
      .required();
  create
      .list("--client", "NET", v.clients,
            "Network or address that may mount the share. Can be repeated.")
      .required();
  create.choice("--file-system", {"xfs", "ext4"}, v.create.file_system,
                "Type of a new file system (default: xfs, or ext4 for a volume below 300 MiB).");
  create.text("--erase", "VOLUME", v.erase,
              "Destroy all data on the volume and create a new file system. Repeat the name of the "
              "volume to confirm.");
  create.flag("--trust-content", v.create.trust_content,
              "Mount the file system that the volume holds. A hardened cluster and the volume of a "
              "tenant need this.");
  create.flag("--own-handles", v.create.own_handles,
              "Make old mounts of a copy of the volume stale, also at the same address.");
  create.flag("--force", v.create.force,
              "Take the volume from a client that has it attached read-write.");
  add_switches(create);
  remote.creating(create).check([&] { return v.check_create(); }).run([&] {
    return create_share(remote, v);
  });

  auto& update = verb("update", "Change the clients of a share, their rights, or its settings.");
  update.list(
      "--client", "NET", v.clients,
      "Network or address that may mount the share. Can be repeated. Replaces the whole list.");
  add_switches(update);
  update.flag("--read-write", v.read_only.off, "Allow clients to write.");
  update.flag("--root-squash", v.no_root_squash.off,
              "Treat root of a client as the user nobody on the share.");
  update.flag("--privileged-port", v.any_port.off,
              "Accept only clients that connect from a port below 1024.");
  update.text("--wait-for-room", "DURATION", v.wait_for_room,
              "How long a write waits on full disks: a duration, or forever (default). A write "
              "that fails shuts the file system down.");
  remote.changing(update).check([&] { return v.check_update(); }).run([&] {
    return update_share(remote, v);
  });

  auto& move = verb("move", "Move a share to another node.");
  move.number("--to", 1, UINT16_MAX, v.to,
              "Number of the new node (default: the node with the fewest shares).");
  add_no_wait(move);
  remote.changing(move).run([&] { return move_share(remote, v); });

  auto& deleting = verb("delete", "Delete a share. Its volume and its files are kept.");
  confirmation.add(deleting, remote, v.name);
  deleting.run([&] {
    return remote.change(cli::plain_post("SpShareDelete", v.name),
                         "share " + v.name + " deleted; its volume stays");
  });
  return options.execute(argc, argv);
}
