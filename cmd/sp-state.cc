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
#include "base/limits.h"
#include "state_verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  StateWork work;
  cli::Options options("sp-state", "The agreed state of the cluster, saved and had back.");
  cli::Remote remote(options);
  const auto from = [&work](cli::Options& verb) {
    verb.list("--from", "PLACE", work.from,
              "A disk, a beacon's log or folder, or a saved state. May be repeated.");
  };
  const auto overwrite = [&work](cli::Options& verb) {
    verb.flag("--overwrite", work.overwrite, "Replace a file that is there.");
  };
  const auto place = [](cli::Options& verb, const std::string& name, std::string& into) {
    verb.argument(name, into, "A disk, a beacon's log or folder, or a saved state.");
  };

  auto& saving =
      options.verb("save", "Write the state of the cluster, or what --from has, to a file.");
  saving.optional_argument("FILE", work.file, "Where to; standard output otherwise.");
  from(saving), overwrite(saving);
  saving.run([&] { return save_state(remote, work); });

  auto& showing = options.verb("show", "Volumes, snapshots, nodes and disks of a state.");
  place(showing, "PLACE", work.file);
  showing.run([&] { return show_state(remote, work); });

  auto& comparing =
      options.verb("diff", "What is in one state and not, or not so, in another one.");
  place(comparing, "BEFORE", work.file), place(comparing, "AFTER", work.second);
  comparing.run([&] { return compare_states(remote, work); });

  auto& rebuilding =
      options.verb("rebuild", "Plan how the cluster goes on from what is left. Writes PLAN only.");
  from(rebuilding);
  rebuilding.required();
  rebuilding.text("--plan", "PLAN", work.plan, "File for the plan.").required();
  rebuilding.number("--sole-voter", 1, limits::nodes_max, work.voter,
                    "The node that begins; the others join it.");
  rebuilding.flag("--outdated", work.outdated,
                  "Go on although the disks have data that the state does not know.");
  overwrite(rebuilding);
  rebuilding.run([&] { return rebuild_state(remote, work); });

  auto& applying = options.verb("apply", "Give this node's beacon the state of a plan.");
  applying.argument("PLAN", work.file, "What 'rebuild' has written.")
      .flag("--yes", work.yes, "Do it.");
  applying.check([&]() -> Status {
    if (work.yes) return {};
    return Error(Code::invalid, "the beacon of this node gets another state: confirm with --yes");
  });
  applying.run([&] { return apply_state(remote, work); });
  return options.execute(argc, argv);
}
