#include "mgmt/jobs/splitter.h"

#include <utility>

#include "mgmt/core.h"
#include "mgmt/forecast.h"
#include "mgmt/split_plan.h"

namespace sp::api {

namespace {

constexpr auto split_look_pause = std::chrono::milliseconds(500);
constexpr auto split_step_pause = std::chrono::milliseconds(30);
// Each attempt counts all disk sets, and computes a placement.
constexpr auto split_misfit_pause = std::chrono::seconds(20);

}  // namespace

Splitter::Splitter(std::shared_ptr<Core> core)
    : core_(std::move(core)), timer_(core_->host.reactor) {}

void Splitter::map_changed() {
  if (!timer_.armed() && !is_busy_) look_after(split_look_pause);
}

void Splitter::look_after(io::Duration pause) {
  is_busy_ = false;
  timer_.arm(pause, [this] { look(nullptr); });
}

void Splitter::look(const std::vector<member::ServiceReport>* reports) {
  const map::Map& map = core_->member.map();
  is_busy_ = false;
  if (map.cluster.feature_level < map::level_of_splits || !core_->in_place()) return;
  bool is_left = false, is_due_soon = false, needs_reports = false;
  for (const auto& [id, group] : map.groups) {
    const SplitStep step = next_split(map, group, reports);
    const SplitMisfit* const misfit = misfit_in_the_way(core_->split_misfits, group, step);
    const bool rests = misfit != nullptr && core_->host.clock.now() < misfit->retry_at;
    if (step.command && core_->active() && !rests)
      return step.places_again ? count(id) : propose(*step.command, false);
    is_left |= step.goal > group.set_count && !map.cluster.splitting_off;
    is_due_soon |= step.goal > group.set_count && step.waits_for.empty() && !rests &&
                   !map.codings.contains(id);
    needs_reports |= step.needs_reports;
  }
  if (needs_reports) {
    is_busy_ = true;
    return core_->member.reports(
        life_.guard([this](const Result<std::vector<member::ServiceReport>>& known) {
          known.ok() ? look(&*known) : look_after(split_look_pause);
        }));
  }
  if (is_left) look_after(is_due_soon ? io::Duration(split_step_pause) : split_look_pause);
}

// It decides in the turn of changes (Context::in_turn), so that it and the space check of a request
// never promise the same space.
void Splitter::count(GroupId group) {
  is_busy_ = true;
  const auto counted = [this, group](const Usage& usage) {
    usage_ = usage;
    core_->member.reports(
        life_.guard([this, group](Result<std::vector<member::ServiceReport>> reports) {
          if (!reports.ok()) return look_after(split_look_pause);
          reports_ = std::move(reports).value();
          core_->changes.emplace_back(life_.guard([this, group] { decide(group); }));
          if (core_->changes.size() == 1) core_->changes.front()();
        }));
  };
  if (core_->options.usage == nullptr) return counted({});
  core_->options.usage->ask(life_.guard(counted));
}

// A split usually follows new disks, so it is judged as those are.
void Splitter::decide(GroupId id) {
  const map::Map& map = core_->member.map();
  const Usage usage = std::exchange(usage_, {});
  const std::vector<member::ServiceReport> reports = std::exchange(reports_, {});
  core_->split_misfits.erase(id);
  const auto group = map.groups.find(id);
  const SplitStep step =
      group == map.groups.end() ? SplitStep() : next_split(map, group->second, &reports);
  if (step.command && step.places_again && core_->active()) {
    const Status fits = Forecast(map, reports, &usage).check_relief(placed_after_doubling(map, id));
    if (fits.ok()) return propose(*step.command, true);
    core_->split_misfits[id] = {group->second.set_count,
                                "with the new placement, " + fits.error().message(),
                                core_->host.clock.now() + split_misfit_pause};
  }
  look_after(split_look_pause);
  core_->pass_turn();
}

void Splitter::propose(const map::SplitSets& command, bool has_turn) {
  core_->host.log.debug("disk sets are split",
                        {{"template", core_->member.map().groups.at(command.group).template_name},
                         {"sets", command.set_count}});
  is_busy_ = true;
  core_->member.command(command, life_.guard([this, has_turn](const Result<uint64_t>& end) {
    look_after(end.ok() ? io::Duration(split_step_pause) : split_look_pause);
    if (has_turn) core_->pass_turn();
  }));
}

}  // namespace sp::api
