// Proposes HealDisks when mgmt/planning/healing.h says that it is due and fits, and undoes it for
// disks that are back. Every management service watches and judges, so that each can tell sp-status
// why healing waits. Only the active one proposes.
#include <fmt/format.h>
#include <algorithm>
#include "mgmt/planning/healing.h"
#include "mgmt/requests/job.h"
#include "platform/base/probe.h"

namespace sp::mgmt {

namespace {

constexpr io::Duration healer_look_interval = std::chrono::milliseconds(250);
// Each attempt counts all disk sets, and computes a placement.
constexpr io::Duration healer_pause_min = std::chrono::milliseconds(500);
constexpr io::Duration healer_pause_max = std::chrono::minutes(1);
// After so long without a lease a disk may have been up unseen, or the whole cluster was down and
// its nodes start one after the other. An election is much shorter.
constexpr io::Duration healer_blind_max = std::chrono::minutes(1);

struct HealingRetry {
  io::Instant at{INT64_MIN / 2};
  io::Backoff pauses{healer_pause_min, healer_pause_max};
};

std::vector<HealingVerdict> due_verdicts(Core& core, bool undo) {
  const map::Map& map = core.map();
  HealingWatch& watch = core.shared<HealingWatch>();
  const io::Instant now = core.now();
  auto verdicts = undo ? std::vector{judge_return(map, watch, now)}
                       : judge_templates(map, watch, now, core.time_ms());
  std::erase_if(verdicts, [](const HealingVerdict& verdict) { return !verdict.is_due(); });
  return verdicts;
}

std::optional<map::HealDisks> fitting_command(Core& core, const HealingVerdict& verdict, bool undo,
                                              const Reports& reports, const Usage& usage) {
  HealingWatch& watch = core.shared<HealingWatch>();
  auto& misfit = undo ? watch.of_back : watch.of_down[verdict.scope()];
  const HealingFit fit = fit_healing(core.map(), verdict, undo, core.time_ms(), reports, usage);
  misfit = {verdict.disks, fit.misfit};
  if (fit.command) return fit.command;
  if (!core.active() || !misfit.obstacle) return std::nullopt;
  SP_PROBE(mgmt_healing_does_not_fit);
  if (!verdict.obstacle || verdict.obstacle->kind != misfit.obstacle->kind)
    core.host.log.warning(
        "healing waits",
        {{"disks", fmt::to_string(fmt::join(verdict.disks, ","))}, {"why", misfit.obstacle->why}});
  return std::nullopt;
}

// Yields whether a command was agreed. It holds the turn, so that it and the space check of a
// request never promise the same space.
Task<Result<bool>> attempt_healing(Core& core, bool undo) {
  SP_AWAIT_VALUE(const Usage usage, core.count_usage());
  SP_AWAIT(const Reports reports, core.reports());
  SP_AWAIT_VALUE(const auto turn, core.turn.acquire());
  const std::vector<HealingVerdict> verdicts = due_verdicts(core, undo);
  for (const HealingVerdict& verdict : verdicts) {
    const auto command = fitting_command(core, verdict, undo, reports, usage);
    if (!command || !core.active()) continue;
    SP_AWAIT_CHECK(core.propose(*command));
    const std::string disks = fmt::to_string(fmt::join(command->disks, ","));
    Log& log = core.host.log;
    if (undo)
      log.info("healed disks are back, and get their share again", {{"disks", disks}});
    else
      log.warning("the copies of disks that stay down are rebuilt elsewhere", {{"disks", disks}});
    co_return true;
  }
  co_return false;
}

// Disks that are back come first: they may be what the others need.
Task<> heal_if_due(Job& job, HealingRetry& heal_retry, HealingRetry& undo_retry) {
  Core& core = job.core();
  const bool undo = core.now() >= undo_retry.at && !due_verdicts(core, true).empty();
  if (!undo) {
    const std::vector<HealingVerdict> verdicts = due_verdicts(core, false);
    // The pause after one template's obstacle does not hold for a new failure.
    const auto is_new = [&tried =
                             core.shared<HealingWatch>().tried](const HealingVerdict& verdict) {
      return std::exchange(tried[verdict.scope()], verdict.disks) != verdict.disks;
    };
    if (std::ranges::any_of(verdicts, is_new)) heal_retry = {};
    if (verdicts.empty()) job.report({});
    if (verdicts.empty() || core.now() < heal_retry.at) co_return;
  }
  SP_AWAIT_VALUE(const Result<bool> healed, attempt_healing(core, undo));
  job.report(healed.ok() ? Status() : healed.error());
  if (healed.ok() && *healed) heal_retry = {};
  HealingRetry& retry = undo ? undo_retry : heal_retry;
  const io::Duration delay = std::chrono::seconds(map::heal_after_s(core.map().cluster));
  retry.at = core.now() + std::max(healer_pause_min, std::min(retry.pauses.next(), delay));
}

Task<> notice_short_outages(Core& core) {
  while (true) {
    SP_AWAIT_DONE(core.map_change());
    core.shared<HealingWatch>().forget_changed(core.map());
  }
}

// The watch goes on during an attempt.
Task<Status> watch_disks(Job& job) {
  Core& core = job.core();
  HealingWatch& watch = core.shared<HealingWatch>();
  HealingRetry heal_retry, undo_retry;
  io::Instant leased;  // when it last looked at a map that was known to be current
  const Task<> noticing = notice_short_outages(core);
  Task<> attempt;
  while (true) {
    SP_AWAIT_DONE(core.delay(healer_look_interval));
    if (core.now() - leased > healer_blind_max) watch = {};
    if (core.has_lease()) leased = core.now();
    watch.follow(core.map(), core.now(), core.time_ms());
    if (watch.down.empty()) heal_retry = {};
    if (watch.back.empty()) undo_retry = {};
    if (watch.is_idle() && !attempt.is_pending()) {
      job.report({});
      SP_AWAIT_DONE(core.map_change());
    } else if (!attempt.is_pending() && core.has_lease()) {
      attempt = heal_if_due(job, heal_retry, undo_retry);
    }
  }
}

}  // namespace

JobSpec healing_job() {
  return {.name = "healing", .run = watch_disks, .also_when_inactive = true};
}

}  // namespace sp::mgmt
