#include "backup/volumecare/freezing.h"

#include <fmt/format.h>

#include <algorithm>
#include <list>

#include "api/fields.h"
#include "backup/volumecare/requests.h"
#include "backup/volumecare/standing.h"

namespace sp::care {

namespace {

struct FrozenMark {
  std::string hook;     // empty: the machine is not frozen
  std::string failure;  // of the last thaw
};

// The one that has the mark, or will get it.
const Row& marked_volume_of(const Entity& entity) {
  const auto marked = std::ranges::find_if(
      entity.volumes, [](const Row& volume) { return volume.tags.contains(tag::frozen); });
  return marked == entity.volumes.end() ? entity.volumes[0] : *marked;
}

FrozenMark frozen_mark_of(const Entity& entity) {
  for (const Row& volume : entity.volumes) {
    const std::string_view text = volume.tag(tag::frozen);
    const std::string_view hook = text.substr(0, text.find(':'));
    if (is_hook_name(hook))
      return {std::string(hook),
              reason_from_tag(text.substr(std::min(hook.size() + 1, text.size())))};
  }
  return {};
}

std::string unfrozen_text(const std::string& why) {
  return "its newest point is only crash-consistent: " + why;
}

std::string still_frozen_text(const Entity& entity, const std::string& why) {
  return fmt::format(
      "it may still be frozen, and each run tries to thaw it: {}; if it is not frozen, run "
      "'sp-volume update {} --tag {}='",
      why, shown_volume(marked_volume_of(entity)), tag::frozen);
}

}  // namespace

std::string unfrozen_reason_of(const Row& snapshot) {
  const bool is_own = snapshot.tags.contains(tag::unfrozen);
  return reason_from_tag(snapshot.tag(is_own ? tag::unfrozen : tag::sent_unfrozen));
}

std::string unfrozen_reason_of(const Point& point) {
  for (const Row& snapshot : point.snapshots)
    if (std::string reason = unfrozen_reason_of(snapshot); !reason.empty()) return reason;
  return "";
}

std::string unfrozen_warning(const std::string& reason) {
  return "this point is only crash-consistent: " + reason;
}

std::vector<Problem> hook_problems_of(const Estate& estate) {
  std::vector<Problem> problems;
  for (const auto& [name, entity] : estate.entities) {
    if (const FrozenMark mark = frozen_mark_of(entity); !mark.failure.empty())
      problems.push_back({name, still_frozen_text(entity, mark.failure)});
    const Policy* const policy = estate.policy_of(entity);
    if (policy == nullptr || policy->freeze.empty()) continue;
    const Point* const newest = newest_undated(estate.series(name));
    if (newest == nullptr) continue;
    if (const std::string why = unfrozen_reason_of(*newest); !why.empty())
      problems.push_back({name, unfrozen_text(why)});
  }
  return problems;
}

}  // namespace sp::care

namespace sp::keeper {

namespace {

constexpr auto hook_poll_interval = std::chrono::milliseconds(5);

std::string hook_failure(const HookJob& job, const char* action, const std::string& how) {
  return fmt::format("hook '{} {}' {}", job.hook, action, how);
}

// Empty: the machine was frozen until its thaw. A guest that has ended the freeze by itself, as
// Windows does after 10 seconds, says so only by an error of the first thaw.
std::string why_freeze_broke(const HookJob& job, const Freeze::State& state) {
  if (state.has_expired) return "the freeze ended before the snapshots were taken";
  const Status& thawed = state.first_thaw.ok() ? *state.thawed : state.first_thaw;
  if (thawed.ok()) return "";
  return hook_failure(job, "thaw",
                      thawed.error().message() + ", so the freeze may have ended early");
}

struct HookRunner {
  struct Running {
    HookJob job;
    std::unique_ptr<Freeze> freeze;
    bool is_taken = false, is_over = false;
    MaybeTaken frozen_point{};
  };

  Task<Status> run(std::vector<HookJob> jobs, uint32_t pace);
  Task<Status> begin(HookJob job);
  Task<Status> advance(Running& one);
  Task<Status> take_unfrozen(HookJob job, std::string why);
  Task<Status> finish(Running& one);
  Task<Status> mark_thawed(HookJob job, Status thawed);
  void warn(const std::string& text) const {
    if (session.warn) session.warn(text);
  }

  Session& session;
  Process& process;
  Hooks& hooks;
  const TakePoint& take;
  std::list<Running> running{};
  std::map<std::string, size_t> hangs{};  // by hook
};

// What is gone needs no tag.
Task<Status> tag_unless_gone(Session& session, api::EncodedCall call) {
  SP_AWAIT_VALUE(const Status tagged, session.send(std::move(call)));
  co_return tagged.ok() || tagged.error().code() == Code::not_found ? Status() : tagged;
}

Task<Status> HookRunner::run(std::vector<HookJob> jobs, uint32_t pace) {
  io::Instant next_begin = process.now();
  for (size_t next = 0; next < jobs.size() || !running.empty();) {
    if (next < jobs.size() && running.size() < hooks_at_once_max && process.now() >= next_begin) {
      next_begin = process.now() + io::Duration(std::chrono::seconds(1)) / pace;
      SP_AWAIT_CHECK(begin(jobs[next]));
      ++next;
    } else {
      SP_AWAIT_CHECK(session.keep_lock());
      SP_AWAIT_DONE(process.pause(hook_poll_interval));
    }
    for (Running& one : running) SP_AWAIT_CHECK(advance(one));
    std::erase_if(running, [](const Running& one) { return one.is_over; });
  }
  co_return {};
}

Task<Status> HookRunner::begin(HookJob job) {
  if (hangs[job.hook] >= hook_hangs_max)
    SP_AWAIT_RETURN(take_unfrozen(
        job, hook_failure(job, "freeze", "was left out, because it hangs for other machines")));
  const std::string volume_id = job.entity->volumes[0].global_id;
  const care::FrozenMark mark = care::frozen_mark_of(*job.entity);
  const bool was_marked = !mark.hook.empty();
  if (job.wants_point && mark.failure.empty()) {
    SP_AWAIT_VALUE(const Status marked,
                   session.change(tag_volume(volume_id, {{care::tag::frozen, job.hook}})));
    if (!marked.ok())
      SP_AWAIT_RETURN(take_unfrozen(
          job, hook_failure(job, "freeze", "was left out: " + marked.error().message())));
  }
  auto freeze = hooks.begin(job);
  if (freeze.ok()) {
    running.push_back({job, std::move(freeze).value(), !job.wants_point});
    co_return {};
  }
  SP_AWAIT_CHECK(mark_thawed(job, was_marked ? Status(freeze.error()) : Status()));
  SP_AWAIT_RETURN(take_unfrozen(job, hook_failure(job, "freeze", freeze.error().message())));
}

Task<Status> HookRunner::take_unfrozen(HookJob job, std::string why) {
  if (!job.wants_point) co_return {};
  const care::Tags tags{{care::tag::unfrozen, care::short_reason_tag(why)}};
  SP_AWAIT(const MaybeTaken taken, take(job.entity, tags));
  if (taken) warn(care::unfrozen_text(why));
  co_return {};
}

Task<Status> HookRunner::advance(Running& one) {
  const Freeze::State state = one.freeze->poll();
  if (!one.is_taken && state.frozen) {
    one.is_taken = true;
    if (state.frozen->ok()) {
      SP_AWAIT(one.frozen_point, take(one.job.entity, care::Tags()));
      one.freeze->thaw();
      co_return {};
    }
    const Error error = state.frozen->error();
    if (error.code() == Code::timed_out) ++hangs[one.job.hook];
    SP_AWAIT_CHECK(take_unfrozen(one.job, hook_failure(one.job, "freeze", error.message())));
  }
  if (one.is_taken && state.thawed) SP_AWAIT_CHECK(finish(one));
  co_return {};
}

Task<Status> HookRunner::finish(Running& one) {
  one.is_over = true;
  const Freeze::State state = one.freeze->poll();
  const auto has_hung = [](const std::optional<Status>& outcome) {
    return outcome && !outcome->ok() && outcome->error().code() == Code::timed_out;
  };
  if (has_hung(state.thawed) && !has_hung(state.frozen)) ++hangs[one.job.hook];
  if (const std::string why = why_freeze_broke(one.job, state); one.frozen_point && !why.empty()) {
    warn(care::unfrozen_text(why));
    const api::SnapshotUpdate update{.snapshot = one.frozen_point->items[0].name,
                                     .tags = {{care::tag::unfrozen, care::short_reason_tag(why)}}};
    SP_AWAIT_CHECK(tag_unless_gone(session, api::encode_call(update)));
  }
  // A hook that has not started has frozen nothing, but an earlier one may have.
  const bool was_never_frozen = state.frozen && !state.frozen->ok() &&
                                state.frozen->error().code() == Code::not_found &&
                                care::frozen_mark_of(*one.job.entity).hook.empty();
  SP_AWAIT_RETURN(mark_thawed(one.job, was_never_frozen ? Status() : *state.thawed));
}

Task<Status> HookRunner::mark_thawed(HookJob job, Status thawed) {
  std::string value;
  if (!thawed.ok()) {
    const std::string why = hook_failure(job, "thaw", thawed.error().message());
    warn(care::still_frozen_text(*job.entity, why));
    value = (job.hook + ":" + care::short_reason_tag(why)).substr(0, api::given_name_bytes_max);
  }
  const std::vector<care::Row>& volumes = job.entity->volumes;
  for (size_t i = 0; i < volumes.size(); ++i) {
    if (i != 0 && !volumes[i].tags.contains(care::tag::frozen)) continue;
    const auto update = tag_volume(volumes[i].global_id, {{care::tag::frozen, value}});
    // A tag that stays costs one more thaw, and must not cost other machines their points.
    SP_AWAIT_VALUE(const Status tagged, tag_unless_gone(session, api::encode_call(update)));
    if (!tagged.ok() && tagged.error().code() == Code::unreachable) co_return tagged;
  }
  co_return {};
}

}  // namespace

HookJobs take_hook_jobs(const care::Estate& estate, std::vector<const care::Entity*>& due) {
  HookJobs jobs;
  std::set<std::string_view> frozen_again;
  std::erase_if(due, [&](const care::Entity* entity) {
    const care::Policy& policy = *estate.policy_of(*entity);
    if (policy.freeze.empty()) return false;
    jobs.others.push_back({entity, policy.freeze, policy.freeze_timeout_s, true});
    frozen_again.insert(entity->name);
    return true;
  });
  for (const auto& [name, entity] : estate.entities) {
    const care::FrozenMark mark = care::frozen_mark_of(entity);
    if (mark.hook.empty()) continue;
    const care::Policy* const policy = estate.config.find(entity.policy);
    const bool is_own = policy != nullptr && policy->freeze == mark.hook;
    const HookJob thaw{&entity, mark.hook,
                       is_own ? policy->freeze_timeout_s : care::freeze_timeout_s_default};
    // A thaw that has failed before may hang again, so the points of others go first.
    if (mark.failure.empty())
      jobs.urgent.push_back(thaw);
    else if (!frozen_again.contains(name))
      jobs.others.push_back(thaw);
  }
  return jobs;
}

Task<Status> take_with_hooks(Session session, Process& process, Hooks& hooks,
                             std::vector<HookJob> jobs, TakePoint take, uint32_t pace) {
  if (jobs.empty()) co_return {};
  // Each run begins elsewhere, so that the same troubled machines do not always use up its limits.
  const uint64_t first = static_cast<uint64_t>(process.wall_ms()) % jobs.size();
  std::rotate(jobs.begin(), jobs.begin() + static_cast<ptrdiff_t>(first), jobs.end());
  HookRunner runner{session, process, hooks, take};
  SP_AWAIT_RETURN(runner.run(std::move(jobs), pace));
}

}  // namespace sp::keeper
