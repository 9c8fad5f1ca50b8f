// sp-vcctl tier.
#include <fmt/format.h>

#include <algorithm>

#include "backup/sites/tier_run.h"
#include "backup/volumecare/tier_plan.h"
#include "tools/replicate/station.h"
#include "tools/vcctl/verbs.h"

namespace sp::vcctl {

namespace {

// This process, while a reactor runs in it.
class ReactorProcess final : public keeper::Process {
 public:
  ReactorProcess(const Cluster& cluster, io::Reactor& reactor)
      : cluster_(cluster), reactor_(reactor) {}
  Task<> pause(io::Duration length) override { return io::delay(reactor_, length); }
  std::string self() const override { return cluster_.self(); }
  bool has_ended(const std::string& process) const override { return cluster_.has_ended(process); }
  io::Instant now() const override { return cluster_.now(); }
  int64_t wall_ms() const override { return cluster_.wall_ms(); }

 private:
  const Cluster& cluster_;
  io::Reactor& reactor_;
};

// The command runs each minute, and most clusters have no tier. They are spared the lists.
Result<bool> has_tiers(Cluster& cluster) {
  SP_TRY(const Bucket stored, cluster.read(care::config_bucket));
  const std::string text = stored.value(care::config_key);
  if (text.empty()) return false;
  SP_TRY(const care::Config config, care::parse_config(text, "config"));
  if (std::ranges::any_of(config.policies, [](auto& pair) { return !pair.second.tier.empty(); }))
    return true;
  SP_TRY(const Bucket lock, cluster.read(sites::tier_lock_bucket));
  return lock.exists;
}

Result<sites::TierReport> tier_report(Cluster& cluster, const Values& v) {
  sites::TierReport report;
  if (v.if_active) {
    SP_TRY(const bool is_active, is_active_here(cluster));
    if (!is_active) return report;
  }
  SP_TRY(const bool is_used, has_tiers(cluster));
  if (!is_used) return report;
  {
    SP_TRY(const keeper::View view, cluster.look());
    const care::TierPlan plan = care::plan_tiers(view.estate, view.now);
    for (const care::TierPlan::Chain& chain : plan.chains)
      for (const care::TierPlan::Step& step : chain.steps)
        report.actions.push_back({care::shown_entity(view.estate, step.point->entity),
                                  step.point->slot, chain.tier, step.leaves});
    if (v.dry_run || plan.empty()) return report;
  }
  SP_TRY(const auto station, station::Station::open(cluster.remote(), "sp-vcctl"));
  ReactorProcess process(cluster, station->home().host().reactor);
  return station->wait(sites::move_to_tiers(station->home(), process, cluster.remote().timeout));
}

void print_tier_report(Cluster& cluster, const sites::TierReport& report, bool dry_run) {
  if (report.actions.empty() && !wants_json(cluster)) return;  // cron sends no mail
  cli::Table table({{"action", "ACTION"},
                    {"entity", "ENTITY"},
                    {"slot", "SLOT"},
                    {"tier", "TIER"},
                    {"bytes", "BYTES"}});
  for (const sites::TierReport::Action& one : report.actions) {
    const char* const done = one.has_moved ? "moved" : "copied";
    const char* const planned = one.has_moved ? "would move" : "would copy";
    table.add(
        {std::string(dry_run ? planned : done), one.entity, one.slot, one.tier, one.content_bytes});
  }
  table.print(cluster.remote().output);
}

}  // namespace

Status tier(Cluster& cluster, const Values& v) {
  SP_TRY(const sites::TierReport report, tier_report(cluster, v));
  print_tier_report(cluster, report, v.dry_run);
  for (const care::Problem& problem : report.problems) warn(problem.entity + ": " + problem.text);
  if (report.ended_by) return *report.ended_by;
  if (report.problems.empty()) return {};
  return Error(Code::transient, "these points stay where they are, and the next run tries again");
}

}  // namespace sp::vcctl
