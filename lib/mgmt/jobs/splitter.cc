// Proposes the steps of mgmt/planning/split_plan.h, one at a time. It keeps nothing that the map
// does not say, so another service continues at any point.
#include "mgmt/planning/forecast.h"
#include "mgmt/planning/split_plan.h"
#include "mgmt/requests/job.h"

namespace sp::mgmt {

namespace {

constexpr auto split_look_pause = std::chrono::milliseconds(500);
constexpr auto split_step_pause = std::chrono::milliseconds(30);
// Each attempt counts all disk sets, and computes a placement.
constexpr auto split_misfit_pause = std::chrono::seconds(20);

struct SplitOutlook {
  SplitStep due;  // without a command if no step is due
  bool is_left = false, is_due_soon = false, needs_reports = false;
};

SplitOutlook split_outlook(Core& core, const Reports* reports) {
  const map::Map& map = core.map();
  SplitOutlook outlook;
  for (const auto& [id, group] : map.groups) {
    const SplitStep step = next_split(map, group, reports);
    const SplitMisfit* const misfit = misfit_in_the_way(core.shared<SplitMisfits>(), group, step);
    const bool rests = misfit != nullptr && core.now() < misfit->retry_at;
    if (step.command && core.active() && !rests) return {step, true, true};
    outlook.needs_reports |= step.needs_reports;
    if (step.goal <= group.set_count) continue;
    outlook.is_left |= !map.cluster.splitting_off;
    outlook.is_due_soon |= step.waits_for.empty() && !rests && !map.codings.contains(id);
  }
  return outlook;
}

Task<Result<uint64_t>> propose_split(Core& core, const map::SplitSets& command) {
  core.host.log.debug("disk sets are split",
                      {{"template", core.map().groups.at(command.group).template_name},
                       {"sets", command.set_count}});
  return core.propose(command);
}

// A split usually follows new disks, so it is judged as those are. It holds the turn, so that it
// and the space check of a request never promise the same space.
Task<Status> split_if_it_fits(Core& core, GroupId id) {
  SP_AWAIT_VALUE(const Usage usage, core.count_usage());
  SP_AWAIT(const Reports reports, core.reports());
  SP_AWAIT_VALUE(const auto turn, core.turn.acquire());
  const map::Map& map = core.map();
  core.shared<SplitMisfits>().erase(id);
  const auto group = map.groups.find(id);
  if (group == map.groups.end() || !core.active()) co_return {};
  const SplitStep step = next_split(map, group->second, &reports);
  if (!step.command || !step.places_again) co_return {};
  const Status fits = Forecast(map, reports, &usage).check_relief(placed_after_doubling(map, id));
  if (fits.ok())
    SP_AWAIT_CHECK(propose_split(core, *step.command));
  else
    core.shared<SplitMisfits>()[id] = {group->second.set_count,
                                       "with the new placement, " + fits.error().message(),
                                       core.now() + split_misfit_pause};
  co_return {};
}

Task<Status> split_disk_sets(Job& job) {
  Core& core = job.core();
  for (SplitOutlook outlook;;) {
    const bool hurries = outlook.is_left && outlook.is_due_soon;
    SP_AWAIT_DONE(core.delay(hurries ? split_step_pause : split_look_pause));
    outlook = split_outlook(core, nullptr);
    if (outlook.needs_reports) {
      SP_AWAIT(const Reports reports, core.reports());
      outlook = split_outlook(core, &reports);
    }
    if (outlook.due.places_again)
      SP_AWAIT_CHECK(split_if_it_fits(core, outlook.due.command->group));
    else if (outlook.due.command)
      SP_AWAIT_CHECK(propose_split(core, *outlook.due.command));
    job.report({});
    if (!outlook.is_left) SP_AWAIT_DONE(core.map_change());
  }
}

}  // namespace

JobSpec splitting_job() {
  return {.name = "splitting", .run = split_disk_sets, .interval = split_step_pause};
}

}  // namespace sp::mgmt
