// sp-dr: plans by which machines come up at another site.
//   sp-dr list | show PLAN | set PLAN FILE | remove PLAN | check PLAN | rpo [PLAN] | test PLAN
//   sp-dr failover PLAN | rejoin PLAN | switch PLAN | gate PLAN
// Exit codes: sp(7); of `check` and `rpo` 4 when something is amiss, of `gate` 5 when it is shut.
#include "tools/cli/exit_code.h"
#include "tools/cli/member_scope.h"
#include "tools/dr/verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  dr::Values v;
  cli::Options options(
      "sp-dr", "Manage disaster recovery plans, which start virtual machines at another site.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  vcctl::Cluster cluster(remote);
  const auto verb = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return options.verb(name, help).run([&, work] {
      const Status status = work(cluster, v);
      return status.ok() ? cli::exit_done : remote.failed(status.error());
    });
  };
  const auto of_plan = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return verb(name, help, work).argument("PLAN", v.plan, "Name of the plan.");
  };
  const auto change = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return of_plan(name, help, work)
        .flag("--dry-run", v.dry_run, "Print what would be done, and change nothing.");
  };
  const auto grave = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return change(name, help, work)
        .flag("--yes", v.yes, "Confirm the operation.")
        .check([&]() -> Status {
          if (v.yes || v.dry_run) return {};
          return Error(Code::invalid,
                       "give --yes when it is meant, or --dry-run to see what it does");
        });
  };
  const char* const all_help = "Also start the virtual machines that were off.";
  const auto from_points = [&](cli::Options& of) -> cli::Options& {
    return of
        .text("--point", "TIME", v.point,
              "Use the newest recovery points up to this time, such as 2026-12-22T00:15:00Z.")
        .flag("--partial", v.partial,
              "Continue without the virtual machines that have no recovery point, or do not start.")
        .flag("--all", v.all, all_help)
        .flag("--gone", v.gone, "Also start virtual machines that the other site has deleted.")
        .check([&] { return dr::check_time(v.point); });
  };

  verb("list", "List all plans, and the site at which each one runs.",
       [&](vcctl::Cluster& own, const dr::Values& values) -> Status {
         SP_CHECK(dr::list(own, values));
         cli::note_left_out(remote.cluster_options(), remote.output, cli::ask_on_its_node);
         return {};
       });
  of_plan("show", "Show one plan and its state.", dr::show);
  change("set", "Store a plan. Run this at both sites.", dr::set)
      .argument("FILE", v.file, "The plan file; - means standard input.");
  grave("remove", "Remove a plan, but keep its volumes and recovery points.", dr::remove);
  of_plan("check", "Check whether a failover of the plan would work.", dr::check);
  verb("rpo", "Show the age of the newest recovery points at the standby site, the worst first.",
       dr::rpo)
      .optional_argument("PLAN", v.plan, "Name of the plan (default: all).");
  from_points(change("test",
                     "Start the virtual machines on clones, then stop them and delete the clones.",
                     dr::test))
      .flag("--keep", v.keep, "Leave the virtual machines running after the test.")
      .flag("--end", v.end,
            "Only stop the virtual machines of an earlier test, and delete their clones.");
  from_points(grave("failover",
                    "Fence the other site, and start the virtual machines at this site.",
                    dr::failover))
      .text("--fenced", "WHO", v.fenced,
            "Skip the fence hook: WHO has made sure that the other site is off.");
  grave("rejoin",
        "At the old site after a failover: delete its volumes, and become the standby site.",
        dr::rejoin);
  grave("switch",
        "Move the virtual machines to the other site without data loss. Run this at both sites.",
        dr::switch_site)
      .text("--to", "SITE", v.to, "The destination site (default: the first site of the plan).")
      .duration("--wait", v.wait,
                "At the destination site: how long to wait for the handover (default 0s).")
      .flag("--partial", v.partial,
            "Continue although a virtual machine would stay behind, or does not start.")
      .flag("--all", v.all, all_help)
      .flag("--force", v.force,
            "Continue although the other site lacks a tenant, its quota or a working hook.")
      .flag("--abort", v.abort,
            "Cancel an unfinished switch, and start the virtual machines here again.");
  of_plan("gate", "Succeed only if the virtual machines may start at this site.", dr::gate)
      .flag("--alone", v.alone,
            "Confirm that the other site, which does not answer, has not taken over.");
  return options.execute(argc, argv);
}
