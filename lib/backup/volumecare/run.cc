#include "backup/volumecare/run.h"

#include <fmt/format.h>

#include <algorithm>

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

}  // namespace

void Run::start(std::function<void(Report)> done) {
  done_ = std::move(done);
  lock_.take(options_.patience, [this](Status status) {
    if (!status.ok()) return finish(std::move(status).error());
    look_then(&Run::begin_taking);
  });
}

void Run::look_then(void (Run::*next)()) {
  view_ = {};
  look(line_, std::nullopt, [this, next](Result<View> view) {
    if (!view.ok()) return finish(std::move(view).error());
    view_ = std::move(view).value();
    report_.rows = view_.estate.rows;
    if (!view_.configured) return finish();
    (this->*next)();
  });
}

void Run::change(Call call, std::function<void(Status)> then) {
  lock_.renew([this, call = std::move(call), then = std::move(then)](Status held) {
    if (!held.ok()) return finish(std::move(held).error());
    line_.ask(call, [this, then](Result<api::Value> answer) {
      if (answer.ok()) return then({});
      if (ends_a_run(answer.error())) return finish(std::move(answer).error());
      then(std::move(answer).error());
    });
  });
}

void Run::note(const std::string& entity, std::string text) {
  report_.problems.push_back({care::shown_entity(view_.estate, entity), std::move(text)});
}

void Run::begin_taking() {
  for (care::Problem& problem : care::problems_of(view_.estate))
    note(problem.entity, std::move(problem.text));
  const auto due = care::due_entities(view_.estate, view_.now.host_s);
  if (due.empty()) return begin_pruning();
  due_.assign(due.begin(), due.end());
  next_take_ = line_.now();
  take_next();
}

void Run::take_next() {
  if (stuck_ == stuck_takes_max) {
    for (const care::Entity* const entity : due_)
      note(entity->name, "no point was taken, as too many others could not be: see 'sp-status'");
    due_.clear();
  }
  if (due_.empty()) return look_then(&Run::begin_pruning);
  if (line_.now() < next_take_)
    return line_.pause(next_take_ - line_.now(), [this] { take_next(); });
  next_take_ = line_.now() + io::Duration(std::chrono::seconds(1)) / view_.estate.config.pace;
  const care::Entity& entity = *due_.front();
  due_.pop_front();
  const care::Take take = care::scheduled_take(view_.estate, entity, line_.wall_ms() / 1000);
  change(take_point(take), [this, &entity, slot = take.slot](const Status& status) {
    taken(entity, slot, status);
    take_next();
  });
}

void Run::taken(const care::Entity& entity, const std::string& slot, const Status& status) {
  if (status.ok())
    return report_.taken.push_back({care::shown_entity(view_.estate, entity.name), "", slot});
  const Code code = status.error().code();
  // Another run was faster, or a volume was deleted meanwhile: the next run sees what is so.
  if (code == Code::exists || code == Code::not_found) return;
  note(entity.name, "its point: " + status.error().message());
  if (code != Code::transient && code != Code::timed_out) return;
  // Those that are stuck are the longest overdue, run after run: the others must get their turn.
  if (stuck_++ == 0) std::reverse(due_.begin(), due_.end());
}

void Run::begin_pruning() {
  pruning_ = care::plan_pruning(view_.estate, view_.now);
  if (pruning_.braked && !options_.past_brake) {
    report_.braked = pruning_.deletions.size();
    pruning_.deletions.clear();
  }
  mark_next(0);
}

void Run::mark_next(size_t index) {
  if (index == pruning_.marks.size()) return delete_next(0);
  const care::Pruning::Mark& mark = pruning_.marks[index];
  change(tag_snapshot(*mark.snapshot, {{mark.key, mark.value}}),
         [this, &mark, index](const Status& status) {
           if (!status.ok() && status.error().code() != Code::not_found && mark.series != nullptr) {
             unsettled_.insert(mark.series->front().serial);
             const care::Point& last = mark.series->front();
             note(last.entity, fmt::format("point {} is not deleted, because an older one cannot "
                                           "be tagged: {}",
                                           last.slot, status.error().message()));
           }
           mark_next(index + 1);
         });
}

// What has changed meanwhile, or is gone, is left to the next run.
void Run::delete_next(size_t index) {
  const auto must_wait = [this](const care::Pruning::Deletion& deletion) {
    return deletion.is_last && unsettled_.contains(deletion.series->front().serial);
  };
  while (index < pruning_.deletions.size() && must_wait(pruning_.deletions[index])) ++index;
  if (index == pruning_.deletions.size()) return finish();
  const care::Point& point = *pruning_.deletions[index].point;
  change(
      purge_snapshots(marked_rows(point, pruning_), view_.versions,
                      pruning_.deletions[index].for_good),
      [this, &point, index](const Status& status) {
        if (status.ok())
          report_.deleted.push_back(
              {care::shown_entity(view_.estate, point.entity), point.site, point.slot});
        else if (status.error().code() != Code::stale && status.error().code() != Code::not_found)
          note(point.entity, fmt::format("delete {}: {}", point.slot, status.error().message()));
        if (!status.ok() && status.error().code() != Code::not_found)
          unsettled_.insert(pruning_.deletions[index].series->front().serial);
        delete_next(index + 1);
      });
}

void Run::finish(std::optional<Error> error) {
  report_.ended_by = std::move(error);
  api::Json json;
  json.begin_object().key("time").number(line_.wall_ms() / 1000);
  json.put_number("taken", report_.taken.size()).put_number("deleted", report_.deleted.size());
  json.put_number("problems", report_.problems.size()).put_number("braked", report_.braked);
  json.put("error", report_.ended_by ? report_.ended_by->message().substr(0, 500) : "");
  lock_.give_back({{last_run_key, json.end_object().take()}},
                  [this] { std::exchange(done_, {})(std::move(report_)); });
}

}  // namespace sp::keeper
