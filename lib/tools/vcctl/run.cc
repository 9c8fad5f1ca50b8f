// sp-vcctl run, and plan, which tells what it would do.
#include "backup/volumecare/run.h"

#include <fmt/format.h>

#include "backup/volumecare/coverage.h"
#include "backup/volumecare/forecast.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/times.h"
#include "platform/base/limits.h"
#include "tools/vcctl/definition_hooks.h"
#include "tools/vcctl/verbs.h"

namespace sp::vcctl {

namespace {

Result<keeper::Report> foreseen(Cluster& cluster, const Values& v) {
  SP_TRY(keeper::View view, cluster.look());
  care::Estate& estate = view.estate;
  care::assume_taken(estate, view.now.host_s);
  keeper::Report report{.rows = estate.rows};
  const auto action = [&](const care::Point& point) {
    return keeper::Report::Action{care::shown_entity(estate, point.entity), point.site, point.slot};
  };
  for (const auto& [id, series] : estate.points)
    if (series[0].snapshots[0].global_id.empty()) report.taken.push_back(action(series[0]));
  const care::Pruning pruning = care::plan_pruning(estate, view.now);
  if (pruning.braked && !v.yes)
    report.braked = pruning.deletions.size();
  else
    for (const auto& deletion : pruning.deletions)
      report.deleted.push_back(action(*deletion.point));
  for (const care::Problem& problem : care::problems_of(estate))
    report.problems.push_back({care::shown_entity(estate, problem.entity), problem.text});
  report.splits = care::splits_of(estate);
  return report;
}

Result<keeper::Report> done_now(Cluster& cluster, const Values& v) {
  GuardedHooks hooks(cluster.remote());
  const keeper::RunOptions options{cluster.remote().timeout, v.yes, &hooks,
                                   definition_hooks(hooks)};
  return keeper::run_policies(cluster, cluster, options).take();
}

void put_actions(api::Json& json, const char* name,
                 const std::vector<keeper::Report::Action>& actions) {
  json.key(name).begin_array();
  for (const auto& action : actions) {
    json.begin_object().put("entity", action.entity).put("from", action.site);
    json.put("slot", action.slot).end_object();
  }
  json.end_array();
}

void print_report(Cluster& cluster, const keeper::Report& report, bool dry_run) {
  if (wants_json(cluster)) {
    api::Json json;
    json.begin_object().put_boolean("dryRun", dry_run);
    json.put_boolean("changed", !report.taken.empty() || !report.deleted.empty());
    put_actions(json, "taken", report.taken);
    put_actions(json, "deleted", report.deleted);
    json.put_number("braked", report.braked).key("problems").begin_array();
    for (const care::Problem& problem : report.problems)
      json.begin_object().put("entity", problem.entity).put("text", problem.text).end_object();
    fmt::print("{}\n", json.end_array().end_object().take());
    return;
  }
  if (report.taken.empty() && report.deleted.empty()) return;  // cron sends no mail
  cli::Table table(
      {{"action", "ACTION"}, {"entity", "ENTITY"}, {"slot", "SLOT"}, {"from", "FROM"}});
  for (const auto& one : report.taken)
    table.add({std::string(dry_run ? "would take" : "taken"), one.entity, one.slot, one.site});
  for (const auto& one : report.deleted)
    table.add({std::string(dry_run ? "would delete" : "deleted"), one.entity, one.slot, one.site});
  table.print(cluster.remote().output);
}

Status outcome_of(const keeper::Report& report) {
  for (const care::Problem& split : report.splits) warn(split.entity + ": " + split.text);
  for (const care::Problem& problem : report.problems) warn(problem.entity + ": " + problem.text);
  if (care::Demand{.needed = report.rows, .limit = limits::layers_max}.near())
    warn(fmt::format("there are {} volumes and snapshots, near the limit of {}", report.rows,
                     limits::layers_max));
  if (report.ended_by) return *report.ended_by;
  if (report.braked != 0)
    return Error(Code::refused,
                 fmt::format("{} points would go, far more than usual, so none is deleted: "
                             "'sp-vcctl plan' shows which; 'sp-vcctl run --yes' deletes them",
                             report.braked));
  if (report.problems.empty()) return {};
  return Error(Code::transient,
               fmt::format("{} of the above need{} attention", report.problems.size(),
                           report.problems.size() == 1 ? "s" : ""));
}

struct Totals {
  uint64_t take = 0, keep = 0, remove = 0, snapshots = 0;
};

// Of one series: a row for each point into `rows`, where that is given.
Totals tell_series(const keeper::View& view, const care::Series& series, cli::Table* rows) {
  const std::vector<care::Why> whys = care::judge(view.estate, series, view.now);
  Totals totals;
  for (size_t i = 0; i < series.size(); ++i) {
    const care::Point& point = series[i];
    const bool is_new = point.snapshots[0].global_id.empty(), goes = whys[i] == care::Why::none;
    ++(is_new ? totals.take : goes ? totals.remove : totals.keep);
    if (!goes) totals.snapshots += point.snapshots.size();
    if (rows == nullptr) continue;
    rows->add({care::time_text(point.time_s), point.slot, point.site,
               std::string(is_new ? "take"
                           : goes ? "delete"
                                  : "keep"),
               std::string(care::why_text(whys[i])), uint64_t{point.snapshots.size()}});
  }
  return totals;
}

}  // namespace

Result<bool> is_active_here(Cluster& cluster) {
  SP_TRY(const cli::Config config, cluster.remote().config());
  SP_TRY(const cli::NodeConfig own, cluster.remote().own(config));
  SP_TRY(const auto status, cluster.call(api::SpStatus()).take());
  return status.cluster.active_mgmt == own.id;
}

Status run(Cluster& cluster, const Values& v) {
  if (v.if_active) {
    SP_TRY(const bool active, is_active_here(cluster));
    if (!active) {
      print_report(cluster, {}, v.dry_run);
      return {};
    }
  }
  SP_TRY(const keeper::Report report, v.dry_run ? foreseen(cluster, v) : done_now(cluster, v));
  print_report(cluster, report, v.dry_run);
  return outcome_of(report);
}

Status plan(Cluster& cluster, const Values& v) {
  SP_TRY(keeper::View view, cluster.look_at(v.entity));
  care::Estate& estate = view.estate;
  std::string chosen;
  if (!v.entity.empty()) {
    SP_TRY(chosen, care::find_entity(estate, v.entity));
  }
  care::assume_taken(estate, view.now.host_s);
  const bool by_point = !chosen.empty() && !v.days;
  cli::Table points({{"point", "POINT"},
                     {"slot", "SLOT"},
                     {"from", "FROM"},
                     {"action", "ACTION"},
                     {"why", "WHY"},
                     {"snapshots", "SNAPSHOTS"}});
  cli::Table entities({{"entity", "ENTITY"},
                       {"from", "FROM"},
                       {"take", "TAKE"},
                       {"keep", "KEEP"},
                       {"delete", "DELETE"},
                       {"snapshots", "SNAPSHOTS"}});
  uint64_t snapshots = 0;
  for (const auto& [id, series] : estate.points) {
    if (!chosen.empty() && id.entity != chosen) continue;
    Totals totals = tell_series(view, series, by_point ? &points : nullptr);
    if (v.days && id.site.empty() && id.earlier == 0)
      totals.snapshots =
          care::snapshots_after(estate, id.entity, view.now, static_cast<int64_t>(*v.days));
    entities.add({care::shown_entity(estate, id.entity), id.site, totals.take, totals.keep,
                  totals.remove, totals.snapshots});
    snapshots += totals.snapshots;
  }
  const cli::OutputOptions& output = cluster.remote().output;
  (by_point ? points : entities).print(output);
  if (output.format == cli::Format::table && !output.no_header)
    fmt::print("{} snapshots after {}\n", snapshots,
               v.days ? fmt::format("{} days", *v.days) : "the next run");
  for (const care::Problem& problem : care::problems_of(estate))
    if (chosen.empty() || problem.entity == chosen)
      warn(care::shown_entity(estate, problem.entity) + ": " + problem.text);
  // The brake is of the whole cluster, which is read only if this entity bears on it.
  if (!chosen.empty() && care::plan_pruning(estate, view.now).unusual != 0) {
    SP_TRY(view, cluster.look());
    care::assume_taken(estate, view.now.host_s);
  }
  if (care::plan_pruning(estate, view.now).braked)
    warn("far more points would go than usual: only 'sp-vcctl run --yes' deletes any");
  return {};
}

}  // namespace sp::vcctl
