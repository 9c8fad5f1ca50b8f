// sp-vcctl: recovery points of virtual machines, by policies.
//   sp-vcctl config show | edit | check [FILE] | set FILE
//   sp-vcctl run | tier | plan [ENTITY] | status [ENTITY] | take ENTITY
//   sp-vcctl hold | release | revert | clone | definition | forget ENTITY POINT
//   sp-vcctl end SITE [ENTITY]
// Exit codes: sp(7); of `run` 4 when an entity got no point, 5 when the brake holds.
#include "tools/cli/exit_code.h"
#include "tools/cli/member_scope.h"
#include "tools/vcctl/verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  vcctl::Values v;
  cli::Options options(
      "sp-vcctl", "Take and delete recovery points of virtual machines according to policies.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  vcctl::Cluster cluster(remote);
  const char* const entity = "A virtual machine, such as cvm=UUID, or a volume.";
  const char* const point =
      "The time or slot of the point, as 'status' prints it, 'latest' or before:TIME.";
  const auto verb = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return options.verb(name, help).run([&, work] {
      remote.dry_run = v.dry_run;
      const Status status = work(cluster, v);
      const bool lists_all =
          v.entity.empty() && (options.chosen() == "status" || options.chosen() == "plan");
      if (status.ok() && lists_all)
        cli::note_left_out(remote.cluster_options(), remote.output, cli::ask_on_its_node);
      return status.ok() ? cli::exit_done : remote.failed(status.error());
    });
  };
  const auto change = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return verb(name, help, work)
        .flag("--dry-run", v.dry_run, "Print what would be done, and change nothing.");
  };
  const auto of_point = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return change(name, help, work)
        .argument("ENTITY", v.entity, entity)
        .argument("POINT", v.point, point);
  };

  change("config", "Show, edit, check or set the policies.", vcctl::config)
      .argument("ACTION", v.action, "One of show, edit, check and set.")
      .optional_argument("FILE", v.file,
                         "The policy file for check and set; - means standard input.")
      .number("--if-version", 0, INT64_MAX, v.if_version,
              "Store the file only if the stored policies still have this version.")
      .flag("--force", v.force,
            "Store the policies even if they would exceed a limit of the cluster.")
      .check([&] { return vcctl::check_config_words(v); });
  verb("status", "List all virtual machines and single volumes, or the recovery points of one.",
       vcctl::status)
      .optional_argument("ENTITY", v.entity, entity);
  verb("plan", "Show which recovery points the next run will take, keep and delete.", vcctl::plan)
      .optional_argument("ENTITY", v.entity, entity)
      .number("--days", 1, 36'500, v.days,
              "Show how many snapshots will exist after this number of days.");
  change("run", "Take the recovery points that are due, and delete those that no policy keeps.",
         vcctl::run)
      .flag("--yes", v.yes, "Delete points even if the run would delete far more than usual.")
      .flag("--if-active", v.if_active,
            "Do nothing unless the management service of this node is the active one.");
  change("tier", "Move older recovery points to the template that their policy names.", vcctl::tier)
      .flag("--if-active", v.if_active,
            "Do nothing unless the management service of this node is the active one.");
  change("take", "Take a recovery point immediately.", vcctl::take)
      .argument("ENTITY", v.entity, entity)
      .text("--hold", "REASON", v.reason,
            "Keep the new point until it is released, and record this reason.");
  of_point("hold", "Protect a recovery point from deletion until it is released.", vcctl::hold)
      .optional_argument("REASON", v.reason, "The reason for the hold; 'status' shows it.");
  of_point("release", "Remove the hold from a recovery point, so that its policy applies again.",
           vcctl::release);
  of_point("revert", "Roll all volumes of a virtual machine back to a recovery point.",
           vcctl::revert)
      .flag("--yes", v.yes, "Confirm that the volumes lose the data written after the point.")
      .flag("--no-undo", v.no_undo,
            "Do not save the present content first, for example because its disks are down.")
      .check([&]() -> Status {
        if (v.yes || v.dry_run) return {};
        return Error(Code::invalid, "the volumes lose what was written since: give --yes");
      });
  of_point("clone", "Create new volumes from a recovery point, for example to inspect it.",
           vcctl::clone)
      .text("--suffix", "TEXT", v.suffix,
            "Suffix for the names of the new volumes (default -clone).")
      .text("--tenant", "NAME", v.tenant,
            "Give the new volumes to this tenant (default: the tenant of the point).")
      .flag("--no-tenant", v.no_tenant, "Give the new volumes to no tenant.")
      .check([&]() -> Status {
        if (v.tenant.empty() || !v.no_tenant) return {};
        return Error(Code::invalid, "give either --tenant or --no-tenant");
      });
  verb("definition", "Print the definition of a virtual machine, with its restored disks.",
       vcctl::definition)
      .argument("ENTITY", v.entity, entity)
      .argument("POINT", v.point, point)
      .flag("--clone", v.of_clone, "Name the volumes that 'clone' has created from the point.")
      .text("--suffix", "TEXT", v.suffix, "With --clone, the suffix of these (default -clone).")
      .flag("--original", v.original, "Print the definition as it was stored.")
      .check([&]() -> Status {
        if (v.of_clone && v.original)
          return Error(Code::invalid, "give either --clone or --original");
        if (v.of_clone || v.suffix == vcctl::Values().suffix) return {};
        return Error(Code::invalid, "--suffix needs --clone");
      });
  of_point("forget",
           "Delete a recovery point, or with 'all' every point of a deleted virtual machine.",
           vcctl::forget)
      .flag("--yes", v.yes, "Confirm the deletion.")
      .check([&]() -> Status {
        if (v.yes || v.dry_run) return {};
        return Error(Code::invalid, "this deletes recovery points: give --yes");
      });
  change("end", "Confirm that the policies send no more points to a site or store.", vcctl::end)
      .argument("SITE", v.site, "Name of the site or store.")
      .optional_argument("ENTITY", v.entity, entity)
      .flag("--yes", v.yes, "Confirm that the copies have ended on purpose.")
      .check([&]() -> Status {
        if (v.yes || v.dry_run) return {};
        return Error(Code::invalid,
                     "no alarm says afterwards that these copies have ended: give --yes");
      });
  return options.execute(argc, argv);
}
