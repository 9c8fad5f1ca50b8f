#include "backup/volumecare/run.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/coverage.h"
#include "backup/volumecare/freezing.h"
#include "backup/volumecare/requests.h"

namespace sp::keeper {

namespace {

// The next request would fail in the same way.
bool ends_a_run(const Error& error) {
  return error.code() == Code::unreachable || error.code() == Code::not_authorised;
}

// As they are after the marks of this run.
std::vector<care::Row> marked_rows(const care::Point& point, const care::Pruning& pruning) {
  std::vector<care::Row> rows = point.snapshots;
  for (const care::Pruning::Mark& mark : pruning.marks) {
    for (size_t i = 0; i < rows.size(); ++i) {
      if (mark.snapshot != &point.snapshots[i]) continue;
      rows[i].tags.erase(mark.key);
      if (!mark.value.empty()) rows[i].tags[mark.key] = mark.value;
    }
  }
  return rows;
}

struct Run {
  Task<Status> take_and_prune();
  Task<Status> refresh_view();
  Task<Result<Status>> change(api::EncodedCall call);
  Task<Status> take_points(std::vector<const care::Entity*> due);
  Task<Result<MaybeTaken>> take_one(const care::Entity* entity, care::Tags more);
  Task<Status> run_hooks(std::vector<HookJob> jobs);
  Task<Status> take_due(std::vector<const care::Entity*> due, HookJobs jobs);
  Task<Status> prune();
  Task<Status> drop_spare_definitions();
  Session session() {
    return {client, [this] { return lock.renew(); }, nullptr};
  }
  void note(const std::string& entity, std::string text) {
    report.problems.push_back({care::shown_entity(view.estate, entity), std::move(text)});
  }

  api::AsyncClient& client;
  Process& process;
  RunOptions options;
  Lock lock{client, process};
  Report report{};
  View view{};
  Undefined undefined{};
  size_t stuck = 0;                 // points that could not be taken just now
  ptrdiff_t standing_problems = 0;  // the first ones of the report, which follow from the view
};

Task<Status> Run::take_and_prune() {
  SP_AWAIT_CHECK(lock.take(options.patience));
  SP_AWAIT_CHECK(refresh_view());
  if (!view.configured) co_return {};
  std::vector<const care::Entity*> due = care::due_entities(view.estate, view.now.host_s);
  const HookJobs jobs = options.hooks == nullptr ? HookJobs() : take_hook_jobs(view.estate, due);
  if (!due.empty() || !jobs.urgent.empty() || !jobs.others.empty()) {
    SP_AWAIT_CHECK(take_due(due, jobs));
    SP_AWAIT_CHECK(refresh_view());
    if (!view.configured) co_return {};
  }
  SP_AWAIT_CHECK(prune());
  SP_AWAIT_RETURN(drop_spare_definitions());
}

// Machines without hooks wait for none. No machine is frozen while definitions are written.
Task<Status> Run::take_due(std::vector<const care::Entity*> due, HookJobs jobs) {
  std::vector<const care::Entity*> plain, defined;
  for (const care::Entity* const entity : due)
    (options.inquire && wants_definition(view.estate, *entity) ? defined : plain).push_back(entity);
  std::vector<const care::Entity*> asked = defined;
  for (const HookJob& job : jobs.others)
    if (options.inquire && job.wants_point && wants_definition(view.estate, *job.entity))
      asked.push_back(job.entity);
  SP_AWAIT_CHECK(run_hooks(jobs.urgent));
  SP_AWAIT_CHECK(take_points(plain));
  if (!asked.empty()) {
    SP_AWAIT(undefined, renew_definitions(session(), process, options.inquire, view.estate, asked));
    stuck = 0;
    SP_AWAIT_CHECK(take_points(defined));
  }
  SP_AWAIT_RETURN(run_hooks(jobs.others));
}

// They go by the trash, because only tags say what they are. What fails is left to the next run.
Task<Status> Run::drop_spare_definitions() {
  for (const care::Row& volume : view.estate.spare_definitions) {
    if (view.estate.attached.contains(volume.global_id)) continue;
    api::SpPurge purge;
    purge.volumes = std::vector{as_seen(volume, false)};
    purge.buckets = view.versions;
    SP_AWAIT_CHECK(change(api::encode_call(std::move(purge))));
  }
  co_return {};
}

Task<Status> Run::refresh_view() {
  view = {};
  SP_AWAIT(view, look(client, process, std::nullopt));
  report.rows = view.estate.rows;
  // A new point may have ended a problem, or have shown one.
  report.problems.erase(report.problems.begin(), report.problems.begin() + standing_problems);
  std::vector<care::Problem> found;
  if (view.configured) found = care::problems_of(view.estate);
  for (care::Problem& problem : found)
    problem.entity = care::shown_entity(view.estate, problem.entity);
  standing_problems = std::ssize(found);
  report.problems.insert(report.problems.begin(), found.begin(), found.end());
  if (view.configured) report.splits = care::splits_of(view.estate);
  co_return {};
}

// Yields the outcome of this change, or an error that ends the run.
Task<Result<Status>> Run::change(api::EncodedCall call) {
  SP_AWAIT_CHECK(lock.renew());
  SP_AWAIT_VALUE(const Result<api::Value> answer, client.send(std::move(call)));
  if (!answer.ok() && ends_a_run(answer.error())) co_return answer.error();
  co_return answer.ok() ? Status() : Status(answer.error());
}

Task<Result<MaybeTaken>> Run::take_one(const care::Entity* entity, care::Tags more) {
  if (stuck == stuck_takes_max) {
    note(entity->name, "no point was taken, as too many others could not be: see 'sp-status'");
    co_return MaybeTaken();
  }
  care::Take take = care::scheduled_take(view.estate, *entity, process.wall_ms() / 1000);
  more.merge(undefined_tags(undefined, *entity));
  SP_AWAIT(const Status taken, change(api::encode_call(take_point(take, more))));
  if (taken.ok()) {
    report.taken.push_back({care::shown_entity(view.estate, entity->name), "", take.slot});
    co_return MaybeTaken(std::move(take));
  }
  const Code code = taken.error().code();
  // Another run was faster, or a volume was deleted meanwhile: the next run sees what is so.
  if (code != Code::exists && code != Code::not_found)
    note(entity->name, "its point: " + taken.error().message());
  if (code == Code::transient || code == Code::timed_out) ++stuck;
  co_return MaybeTaken();
}

Task<Status> Run::take_points(std::vector<const care::Entity*> due) {
  io::Instant next_take = process.now();
  for (auto at = due.begin(); at != due.end(); ++at) {
    if (stuck < stuck_takes_max && process.now() < next_take)
      SP_AWAIT_DONE(process.pause(next_take - process.now()));
    next_take = process.now() + io::Duration(std::chrono::seconds(1)) / view.estate.config.pace;
    const bool was_stuck = stuck != 0;
    SP_AWAIT_CHECK(take_one(*at, {}));
    // Those that are stuck are the longest overdue, run after run: the others must get their turn.
    if (!was_stuck && stuck != 0) std::reverse(at + 1, due.end());
  }
  co_return {};
}

Task<Status> Run::run_hooks(std::vector<HookJob> jobs) {
  if (jobs.empty()) return Status();
  stuck = 0;
  const TakePoint take = [this](const care::Entity* entity, care::Tags more) {
    return take_one(entity, std::move(more));
  };
  return take_with_hooks(session(), process, *options.hooks, std::move(jobs), take,
                         view.estate.config.pace);
}

// What has changed meanwhile, or is gone, is left to the next run.
Task<Status> Run::prune() {
  care::Pruning pruning = care::plan_pruning(view.estate, view.now);
  if (pruning.braked && !options.past_brake) {
    report.braked = pruning.deletions.size();
    pruning.deletions.clear();
  }
  // Series of which a mark or a deletion has failed, by the serials of their newest points.
  std::set<uint64_t> unsettled;
  for (const care::Pruning::Mark& mark : pruning.marks) {
    const auto update = tag_snapshot(mark.snapshot->global_id, {{mark.key, mark.value}});
    SP_AWAIT(const Status marked, change(api::encode_call(update)));
    if (marked.ok() || marked.error().code() == Code::not_found || mark.series == nullptr) continue;
    const care::Point& last = mark.series->front();
    unsettled.insert(last.serial);
    note(last.entity,
         fmt::format("point {} is not deleted, because an older one cannot be tagged: {}",
                     last.slot, marked.error().message()));
  }
  for (const care::Pruning::Deletion& deletion : pruning.deletions) {
    if (deletion.is_last && unsettled.contains(deletion.series->front().serial)) continue;
    const care::Point& point = *deletion.point;
    api::SpPurge purge = purge_snapshots(marked_rows(point, pruning));
    purge.now = deletion.for_good;
    purge.buckets = view.versions;
    SP_AWAIT(const Status deleted, change(api::encode_call(std::move(purge))));
    if (deleted.ok()) {
      report.deleted.push_back(
          {care::shown_entity(view.estate, point.entity), point.site, point.slot});
    } else if (deleted.error().code() != Code::not_found) {
      unsettled.insert(deletion.series->front().serial);
      if (deleted.error().code() != Code::stale)
        note(point.entity, fmt::format("delete {}: {}", point.slot, deleted.error().message()));
    }
  }
  co_return {};
}

}  // namespace

Task<Report> run_policies(api::AsyncClient& client, Process& process, RunOptions options) {
  Run run{client, process, options};
  SP_AWAIT_VALUE(const Status outcome, run.take_and_prune());
  Report& report = run.report;
  if (!outcome.ok()) report.ended_by = outcome.error();
  api::Json json;
  json.begin_object().key("time").number(process.wall_ms() / 1000);
  json.put_number("taken", report.taken.size()).put_number("deleted", report.deleted.size());
  json.put_number("problems", report.problems.size()).put_number("braked", report.braked);
  json.put("error", report.ended_by ? report.ended_by->message().substr(0, 500) : "");
  SP_AWAIT_DONE(run.lock.give_back({{last_run_key, json.end_object().take()}}));
  co_return std::move(report);
}

}  // namespace sp::keeper
