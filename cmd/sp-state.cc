// sp-state: the agreed state of the cluster as a file: saved, looked at, and had back when the
// beacons have lost it.
//
//   sp-state save [--from PLACE]... [--overwrite] [FILE]
//   sp-state show PLACE | diff PLACE PLACE
//   sp-state rebuild --from PLACE... [--sole-voter NODE] [--outdated] --plan PLAN [--overwrite]
//   sp-state apply PLAN --yes
// PLACE: a disk, a beacon's log or folder, or a file of 'save'.
//
// Exit codes: sp(7); 5: places contradict each other, are in use, or have changed since.
#include "platform/base/limits.h"
#include "tools/cli/disk_secret.h"
#include "tools/offline/disk_keys.h"
#include "tools/offline/state_verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  StateWork work;
  cli::Options options("sp-state", "Save, inspect and rebuild the agreed state of the cluster.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  add_journal_options(options, work.keys.journals);
  add_recovery_key_option(options, work.keys, [&remote]() -> Result<std::vector<crypto::KeyPair>> {
    SP_TRY(const cli::Config config, remote.config());
    SP_TRY(const cli::NodeConfig node, remote.own(config));
    return cli::read_disk_secrets(config, node);
  });
  const auto from = [&work](cli::Options& verb) {
    verb.list("--from", "PLACE", work.from,
              "Read this disk, beacon log, beacon directory or saved state. May be repeated.");
  };
  const auto overwrite = [&work](cli::Options& verb) {
    verb.flag("--overwrite", work.overwrite, "Replace the output file if it exists.");
  };
  const auto place = [](cli::Options& verb, const std::string& name, std::string& into) {
    verb.argument(name, into, "A disk, a beacon log, a beacon directory or a saved state.");
  };

  auto& saving = options.verb(
      "save", "Save the state of the running cluster, or of the --from places, to a file.");
  saving.optional_argument("FILE", work.file, "File to write (default: standard output).");
  from(saving), overwrite(saving);
  saving.run([&] { return save_state(remote, work); });

  auto& showing = options.verb("show", "List the volumes, snapshots, nodes and disks in a state.");
  place(showing, "PLACE", work.file);
  showing.run([&] { return show_state(remote, work); });

  auto& comparing =
      options.verb("diff", "List what was added, removed or changed between two states.");
  place(comparing, "BEFORE", work.file), place(comparing, "AFTER", work.second);
  comparing.run([&] { return compare_states(remote, work); });

  auto& rebuilding = options.verb(
      "rebuild", "Plan a new state from the remaining disks and logs. Writes only PLAN.");
  from(rebuilding);
  rebuilding.required();
  rebuilding.text("--plan", "PLAN", work.plan, "File to write the plan to.").required();
  rebuilding.number("--sole-voter", 1, limits::nodes_max, work.voter,
                    "Node whose beacon starts first (default: chosen from the --from places).");
  rebuilding.flag("--outdated", work.outdated,
                  "Continue even if disks hold data that the state does not know. Servers will "
                  "delete that data.");
  overwrite(rebuilding);
  rebuilding.run([&] { return rebuild_state(remote, work); });

  auto& applying =
      options.verb("apply", "Replace the state of this node's beacon with the state in a plan.");
  applying.argument("PLAN", work.file, "The plan file that 'rebuild' wrote.")
      .flag("--yes", work.yes, "Confirm that the state of the beacon is replaced.");
  applying.check([&]() -> Status {
    if (work.yes) return {};
    return Error(Code::invalid, "the beacon of this node gets another state: confirm with --yes");
  });
  applying.run([&] { return apply_state(remote, work); });
  return options.execute(argc, argv);
}
