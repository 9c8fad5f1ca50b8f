// sp-vcctl: recovery points of virtual machines, by policies.
//   sp-vcctl config show | edit | check [FILE] | set FILE
//   sp-vcctl run | plan [ENTITY] | status [ENTITY] | take ENTITY
//   sp-vcctl hold | release | revert | clone | forget ENTITY POINT
// Exit codes: sp(7); of `run` 4 when an entity got no point, 5 when the brake holds.
#include "cli/exit_code.h"
#include "vcctl/verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  vcctl::Values v;
  bool multicluster = false;
  cli::Options options("sp-vcctl", "Recovery points of virtual machines, by policies.");
  cli::Remote remote(options);
  vcctl::Cluster cluster(remote);
  const char* const entity = "A machine, like cvm=UUID, or a volume.";
  const auto verb = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return options.verb(name, help).run([&, work] {
      const Status status = work(cluster, v);
      return status.ok() ? cli::exit_done : remote.failed(status.error());
    });
  };
  const auto change = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return verb(name, help, work).flag("--dry-run", v.dry_run, "Only say what would be done.");
  };
  const auto of_point = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return change(name, help, work)
        .argument("ENTITY", v.entity, entity)
        .argument("POINT", v.point, "Its time or slot, as status prints them, or latest.");
  };

  change("config", "Show, edit, check or set the policies.", vcctl::config)
      .argument("ACTION", v.action, "show, edit, check or set.")
      .optional_argument("FILE", v.file, "For check and set; - is standard input.")
      .number("--if-version", 0, INT64_MAX, v.if_version,
              "Store only if the policies still have this version.")
      .flag("--force", v.force, "Store policies that would exceed a limit.")
      .check([&] { return vcctl::check_config_words(v); });
  verb("status", "All entities, or the points of one.", vcctl::status)
      .optional_argument("ENTITY", v.entity, entity)
      .flag("-M,--multicluster", multicluster, "Changes nothing; some scripts give it.");
  verb("plan", "What the next run takes, keeps and deletes.", vcctl::plan)
      .optional_argument("ENTITY", v.entity, entity)
      .number("--days", 1, 36'500, v.days, "Count the snapshots after so many days.");
  change("run", "Take the points that are due, and delete those that are over.", vcctl::run)
      .flag("--yes", v.yes, "Delete also when far more would go than usual.")
      .flag("--if-active", v.if_active, "Do nothing unless management is active on this node.");
  change("take", "Take a point now.", vcctl::take)
      .argument("ENTITY", v.entity, entity)
      .text("--hold", "REASON", v.reason, "Keep it until it is released.");
  of_point("hold", "Keep a point until it is released.", vcctl::hold)
      .optional_argument("REASON", v.reason, "Why.");
  of_point("release", "Leave a point to its policy again.", vcctl::release);
  of_point("revert", "Take all volumes back to a point.", vcctl::revert)
      .flag("--yes", v.yes, "The volumes may lose what was written since.")
      .check([&]() -> Status {
        if (v.yes || v.dry_run) return {};
        return Error(Code::invalid, "the volumes lose what was written since: give --yes");
      });
  of_point("clone", "Make volumes of a point, to look into.", vcctl::clone)
      .text("--suffix", "TEXT", v.suffix, "What their names end with (default -clone).");
  of_point("forget", "Delete a point, or with 'all' every point of a deleted machine.",
           vcctl::forget)
      .flag("--yes", v.yes, "The points may be deleted.")
      .check([&]() -> Status {
        if (v.yes || v.dry_run) return {};
        return Error(Code::invalid, "this deletes recovery points: give --yes");
      });
  return options.execute(argc, argv);
}
