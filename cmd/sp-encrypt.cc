// sp-encrypt: encryption at rest, and its keys.
//   sp-encrypt status | start (--all | DISK...) | pause | resume
//   sp-encrypt new-recovery-key | set-recovery-key | check-recovery-key | public-key
//   sp-encrypt new-secret | rotate-secret | adopt DEVICE | erase DEVICE DEVICE
// Exit codes: sp(7).
#include "tools/cli/exit_code.h"
#include "tools/cli/member_scope.h"
#include "tools/encryption/verbs.h"

using namespace sp;
using namespace sp::encryption;

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-encrypt", "Encrypt the disks of the cluster, and manage their keys.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  const auto verb = [&](const char* name, Status (*work)(cli::Remote&, const Values&),
                        const char* help) -> cli::Options& {
    return options.verb(name, help).run([&, work]() -> int {
      const Status done = work(remote, v);
      return done.ok() ? cli::exit_done : remote.failed(done.error());
    });
  };
  const auto with_key = [&](cli::Options& made) -> cli::Options& {
    return made.text("--recovery-key", "FILE", v.recovery_key,
                     "File with the recovery key ('-': standard input).");
  };

  options.verb("status", "List which disks are encrypted, and which keys open them.").run([&] {
    return cli::of_one_member(
        remote,
        remote.list_inside("SpEncryption", "disks",
                           "id DISK number, node NODE number, up UP boolean, state STATE, "
                           "percent PERCENT number, secretId SECRET_ID, "
                           "recoveryKey RECOVERY_KEY, problem PROBLEM"),
        cli::ask_on_its_node);
  });
  verb("start", start_conversion, "Encrypt disks in place. They stay in use meanwhile.")
      .optional_arguments("DISK", v.disks, "Numbers of the disks.")
      .flag("--all", v.all, "Encrypt all disks, and those that are added later.")
      .flag("--wait", v.wait, "Wait until the disks are encrypted.")
      .check([&]() -> Status {
        if (v.all == v.disks.empty()) return {};
        return Error(Code::invalid, "give either --all or the numbers of disks");
      });
  verb("pause", pause_conversion, "Pause the conversion of all disks.");
  verb("resume", resume_conversion, "Continue a paused conversion.");

  verb("new-recovery-key", new_recovery_key, "Print a new recovery key. Changes nothing.");
  with_key(verb("set-recovery-key", set_recovery_key, "Make a kept key the recovery key."))
      .text("--public-key", "TEXT", v.public_key,
            "The output of 'public-key', instead of --recovery-key.")
      .flag("--replace", v.replace, "Change the recovery key if the cluster has another one.")
      .flag("--wait", v.wait, "Wait until the key opens all encrypted disks.")
      .check([&]() -> Status {
        if (v.recovery_key.empty() != v.public_key.empty()) return {};
        return Error(Code::invalid, "give either --recovery-key or --public-key");
      });
  with_key(verb("check-recovery-key", check_recovery_key,
                "Check that a kept key opens all encrypted disks."))
      .required();
  with_key(verb("public-key", print_public_key, "Print the public half of a kept recovery key."))
      .required();

  verb("new-secret", new_secret, "Create the disk secret of this node, unless it has one.");
  verb("rotate-secret", rotate_secret, "Give this node a new disk secret.")
      .flag("--wait", v.wait, "Wait until all encrypted disks of the node have the new secret.");
  with_key(verb("adopt", adopt_device, "Make a locked disk open with the secret of this node."))
      .required()
      .argument("DEVICE", v.device, "Device or file of the disk.");
  auto& erasing = verb("erase", erase_device, "Destroy the key of a disk, and so all its data.");
  erasing.argument("DEVICE", v.device, "Device or file of the disk.")
      .flag("--force", v.force, "Proceed even if a cluster may still need the disk.");
  v.confirmation.add(erasing, remote, v.device);
  return options.execute(argc, argv);
}
