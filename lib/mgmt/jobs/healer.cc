#include "mgmt/jobs/healer.h"

#include <fmt/format.h>

#include <algorithm>

#include "mgmt/core.h"
#include "platform/base/probe.h"

namespace sp::api {

namespace {

constexpr io::Duration healer_look_interval = std::chrono::milliseconds(250);
// Each attempt counts all disk sets, and computes a placement.
constexpr io::Duration healer_pause_min = std::chrono::milliseconds(500);
constexpr io::Duration healer_pause_max = std::chrono::minutes(1);
// After so long without a lease a disk may have been up unseen, or the whole cluster was down and
// its nodes start one after the other. An election is much shorter.
constexpr io::Duration healer_blind_max = std::chrono::minutes(1);

}  // namespace

Healer::Healer(std::shared_ptr<Core> core) : core_(std::move(core)), timer_(core_->host.reactor) {}

void Healer::map_changed() {
  const map::Map& map = core_->member.map();
  core_->healing.forget_changed(map);
  if (!timer_.armed() && map.cluster.feature_level >= map::level_of_healing)
    timer_.arm(healer_look_interval, [this] { look(); });
}

std::vector<HealingVerdict> Healer::due(bool undo) const {
  const map::Map& map = core_->member.map();
  const io::Instant now = core_->host.clock.now();
  auto verdicts = undo ? std::vector{judge_return(map, core_->healing, now)}
                       : judge_templates(map, core_->healing, now, core_->time_ms());
  std::erase_if(verdicts, [](const HealingVerdict& verdict) { return !verdict.is_due(); });
  return verdicts;
}

void Healer::look() {
  const io::Instant now = core_->host.clock.now();
  HealingWatch& watch = core_->healing;
  const bool has_lease = now < core_->member.lease_until();
  if (now - leased_ > healer_blind_max) watch = {};
  if (has_lease) leased_ = now;
  watch.follow(core_->member.map(), now, core_->time_ms());
  if (watch.down.empty()) heal_retry_ = {};
  if (watch.back.empty()) undo_retry_ = {};
  if (watch.is_idle()) return;
  timer_.arm(healer_look_interval, [this] { look(); });
  if (attempt_ || !has_lease) return;
  // Disks that are back come first: they may be what the others need.
  for (const bool undo : {true, false}) {
    const std::vector<HealingVerdict> verdicts = due(undo);
    // The pause after one template's obstacle does not hold for a new failure.
    const bool is_new = !undo && std::ranges::any_of(verdicts, [&watch](const auto& verdict) {
      return std::exchange(watch.tried[verdict.group], verdict.disks) != verdict.disks;
    });
    if (is_new) heal_retry_ = {};
    if (now < (undo ? undo_retry_ : heal_retry_).at || verdicts.empty()) continue;
    attempt_ = Attempt{.undo = undo};
    return count();
  }
}

void Healer::count() {
  if (core_->options.usage == nullptr) return ask_reports();
  core_->options.usage->ask(lifetime_.guard([this](const Usage& usage) {
    attempt_->usage = usage;
    ask_reports();
  }));
}

// It decides in the turn of changes (Context::in_turn), so that it and the space check of a request
// never promise the same space.
void Healer::ask_reports() {
  core_->member.reports(lifetime_.guard([this](Result<std::vector<member::ServiceReport>> reports) {
    if (!reports.ok()) return end_attempt(false);
    attempt_->reports = std::move(reports).value();
    core_->changes.emplace_back(lifetime_.guard([this] { decide(); }));
    if (core_->changes.size() == 1) core_->changes.front()();
  }));
}

void Healer::decide() {
  for (const HealingVerdict& verdict : due(attempt_->undo))
    if (const auto command = fitting_command(verdict); command && core_->active())
      return propose(*command);
  end_attempt(true);
}

std::optional<map::HealDisks> Healer::fitting_command(const HealingVerdict& verdict) {
  const map::Map& map = core_->member.map();
  auto& misfit = attempt_->undo ? core_->healing.of_back : core_->healing.of_down[verdict.group];
  misfit = {verdict.disks, std::nullopt};
  for (const std::vector<DiskId>& disks : choices_of(map, verdict)) {
    if (!attempt_->undo && map::obstacle_to_healing(map, disks, core_->time_ms(), verdict.group))
      continue;
    const map::HealDisks command{disks, attempt_->undo, core_->time_ms(), verdict.group};
    const auto obstacle = misfit_of(map, command, attempt_->reports, attempt_->usage);
    if (!obstacle) return command;
    if (!misfit.obstacle) misfit.obstacle = obstacle;
  }
  if (!core_->active() || !misfit.obstacle) return std::nullopt;
  SP_PROBE(mgmt_healing_does_not_fit);
  if (!verdict.obstacle || verdict.obstacle->kind != misfit.obstacle->kind)
    core_->host.log.warning(
        "healing waits",
        {{"disks", fmt::to_string(fmt::join(verdict.disks, ","))}, {"why", misfit.obstacle->why}});
  return std::nullopt;
}

// A command that is refused, or whose outcome is not known, is judged again by the next map.
void Healer::propose(const map::HealDisks& command) {
  const auto disks = std::make_shared<std::string>(fmt::to_string(fmt::join(command.disks, ",")));
  core_->member.command(command, lifetime_.guard([this, disks](const Result<uint64_t>& agreed) {
    Log& log = core_->host.log;
    if (!agreed.ok())
      log.info("healing is tried again", {{"disks", *disks}, {"why", agreed.error().message()}});
    else if (attempt_->undo)
      log.info("healed disks are back, and get their share again", {{"disks", *disks}});
    else
      log.warning("the copies of disks that stay down are rebuilt elsewhere", {{"disks", *disks}});
    if (agreed.ok()) heal_retry_ = {};
    end_attempt(true);
  }));
}

void Healer::end_attempt(bool has_turn) {
  Retry& retry = attempt_->undo ? undo_retry_ : heal_retry_;
  const io::Duration delay = std::chrono::seconds(map::heal_after_s(core_->member.map().cluster));
  retry.pause = std::clamp(retry.pause * 2, healer_pause_min, std::min(delay, healer_pause_max));
  retry.at = core_->host.clock.now() + retry.pause;
  attempt_.reset();
  if (has_turn) core_->pass_turn();
}

}  // namespace sp::api
