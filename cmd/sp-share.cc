// sp-share: volumes as file systems that hosts mount over NFS.
//   sp-share list [NAME] | create NAME --volume V --address IP --client NET... | update NAME ...
//   | move NAME [--to NODE] | delete NAME NAME
// Exit codes: sp(7).
#include "share_verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::ShareValues v;
  cli::Confirmation confirmation;
  cli::Options options("sp-share", "Volumes as file systems that hosts mount over NFS.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return options.verb(name, help).argument("NAME", v.name, "Name of the share.");
  };
  const auto add_no_wait = [&](cli::Options& to) {
    to.flag("--no-wait", v.no_wait, "Return before it is served.");
  };
  const auto add_switches = [&](cli::Options& to) {
    to.flag("--read-only", v.read_only.on, "Clients cannot write.");
    to.flag("--no-root-squash", v.no_root_squash.on, "Root of a client is root here, not nobody.");
    to.flag("--any-port", v.any_port.on, "Take clients from ports above 1023 too.");
    add_no_wait(to);
  };
  options.verb("list", "All shares, or one.")
      .optional_argument("NAME", v.name, "Name of the share.")
      .run([&] { return remote.list_named("SpSharesList", cli::share_columns, v.name); });

  auto& create = verb("create", "Share a volume, and wait until it is served.");
  create.text("--volume", "VOLUME", v.volume, "An empty one, or one with ext4 or XFS.").required();
  create.text("--address", "ADDRESS", v.address, "IP[/PREFIX]: a free one, for this share alone.")
      .required();
  create.list("--client", "NET", v.clients, "A network or address that may mount it.").required();
  create.choice("--file-system", {"xfs", "ext4"}, v.file_system,
                "What an empty volume gets (default: xfs, below 300 MiB ext4).");
  create.text("--erase", "VOLUME", v.erase, "Destroy what the volume holds; repeat its name.");
  create.flag("--force", v.force, "Take the volume from a client that has it read-write.");
  add_switches(create);
  create.check([&] { return v.check_create(); }).run([&] { return create_share(remote, v); });

  auto& update = verb("update", "Change who may use a share, and how.");
  update.list("--client", "NET", v.clients, "These networks or addresses replace all others.");
  add_switches(update);
  update.flag("--read-write", v.read_only.off, "Clients can write.");
  update.flag("--root-squash", v.no_root_squash.off, "Root of a client is nobody here.");
  update.flag("--privileged-port", v.any_port.off, "Take clients from ports below 1024 only.");
  update.check([&] { return v.check_update(); }).run([&] { return update_share(remote, v); });

  auto& move = verb("move", "Let another node serve a share.");
  move.number("--to", 1, UINT16_MAX, v.to, "This node (default: the one with the fewest).");
  add_no_wait(move);
  move.run([&] { return move_share(remote, v); });

  auto& deleting = verb("delete", "End a share. Its volume and its files stay.");
  confirmation.add(deleting, v.name);
  deleting.run([&] {
    return remote.destroy(confirmation, v.call("SpShareDescribe"), v.call("SpShareDelete"),
                          "share " + v.name + " deleted; its volume stays");
  });
  return options.execute(argc, argv);
}
