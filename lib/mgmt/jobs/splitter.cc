#include "mgmt/jobs/splitter.h"

#include "mgmt/core.h"
#include "mgmt/split_plan.h"

namespace sp::api {

namespace {

constexpr auto split_look_pause = std::chrono::milliseconds(500);
constexpr auto split_step_pause = std::chrono::milliseconds(30);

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
    if (step.command && core_->active()) {
      core_->host.log.debug(
          "disk sets are split",
          {{"template", group.template_name}, {"sets", group.set_count}, {"goal", step.goal}});
      is_busy_ = true;
      return core_->member.command(*step.command, life_.guard([this](const Result<uint64_t>& end) {
        look_after(end.ok() ? io::Duration(split_step_pause) : split_look_pause);
      }));
    }
    is_left |= step.goal > group.set_count && !map.cluster.splitting_off;
    is_due_soon |=
        step.goal > group.set_count && step.waits_for.empty() && !map.codings.contains(id);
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

}  // namespace sp::api
