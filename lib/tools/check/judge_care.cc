// Verdicts on recovery points, and on other sites with their plans.
#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/times.h"
#include "platform/base/limits.h"
#include "tools/check/judge.h"

namespace sp::check {

namespace {

constexpr int64_t run_missed_after_s = 900, site_silent_after_s = 600, objectives_critical = 4;
constexpr uint64_t rows_warning = uint64_t{limits::layers_max} * 80 / 100;

void add_last_run(Verdict& verdict, const CareFacts& facts) {
  if (facts.last_run && facts.last_run->braked)
    verdict.add(Level::critical, "CareBrake",
                "far more points would be deleted than usual, so none is: see 'sp-vcctl plan'");
  if (facts.last_run && !facts.last_run->error.empty())
    verdict.add(Level::warning, "CareStopped", "the last run failed: " + facts.last_run->error);
  if (facts.with_policy == 0) return;
  if (!facts.last_run)
    verdict.add(Level::warning, "CareStopped", "no run has ended yet: enable sp-vcctl.timer");
  else if (const int64_t age_s = facts.now_s - facts.last_run->time_s; age_s > run_missed_after_s)
    verdict.add(Level::warning, "CareStopped",
                fmt::format("the last run was {} ago: see sp-vcctl.timer", care::age_text(age_s)));
}

void add_site(Verdict& verdict, const CareFacts& facts, const CareFacts::Site& site) {
  for (const std::string& text : site.bad_copies) verdict.add(Level::critical, "SiteCopyBad", text);
  const std::string why = site.error.empty() ? "" : ": " + site.error;
  const int64_t age_s = facts.now_s - site.heard_s;
  if (site.is_sent_to && site.heard_s == 0)
    verdict.add(Level::warning, "SiteUnreachable",
                fmt::format("site {} has never answered{}", site.name, why));
  else if (site.is_sent_to && age_s > site_silent_after_s)
    verdict.add(
        Level::warning, "SiteUnreachable",
        fmt::format("site {} has not answered for {}{}", site.name, care::age_text(age_s), why));
  else if (!why.empty())
    verdict.add(Level::ok, "SiteUnreachable",
                fmt::format("the last run for site {} failed{}", site.name, why));
}

void add_plan(Verdict& verdict, const CareFacts& facts, const CareFacts::Plan& plan) {
  if (plan.attached_unowned > 0)
    verdict.add(Level::call, "TwoOwners",
                fmt::format("plan {0} runs at {1}, and its volumes are attached here: stop their "
                            "machines, then 'sp-dr rejoin {0}'",
                            plan.name, plan.owner));
  else if (plan.superseded)
    verdict.add(
        Level::warning, "NotRejoined",
        fmt::format("plan {0} runs at {1}, and nothing protects it here: 'sp-dr rejoin {0}'",
                    plan.name, plan.owner));
  for (const std::string& risk : plan.risks)
    verdict.add(Level::warning, "PlanAtRisk",
                fmt::format("plan {0}: {1}; see 'sp-dr check {0}'", plan.name, risk));
  if (!plan.stands_by || plan.test_every_s == 0) return;
  const int64_t age_s = facts.now_s - plan.tested_s;
  if (plan.test_passed && std::abs(age_s) <= plan.test_every_s) return;
  verdict.add(Level::warning, "PlanUntested",
              fmt::format("plan {0} {1}: 'sp-dr test {0}'", plan.name,
                          plan.tested_s == 0 ? "was never tested"
                          : age_s < 0        ? "was tested while the clock was wrong"
                          : plan.test_passed ? "was tested " + care::age_text(age_s) + " ago"
                                             : "has failed its last test"));
}

int64_t count_of(size_t size) { return static_cast<int64_t>(size); }

}  // namespace

Verdict judge_care(const CareFacts& facts) {
  Verdict verdict;
  add_last_run(verdict, facts);
  for (const CareFacts::Problem& problem : facts.problems)
    verdict.add(Level::warning, "CareMisconfigured",
                (problem.entity.empty() ? "" : problem.entity + ": ") + problem.text);
  for (const CareFacts::Problem& lapse : facts.lapses)
    verdict.add(Level::warning, "CareEnded", lapse.entity + ": " + lapse.text);
  for (const CareFacts::Late& late : facts.late)
    verdict.add(Level::warning, "CareLate",
                fmt::format("{} has got no point for {}", late.entity, care::age_text(late.age_s)));
  if (facts.rows > rows_warning)
    verdict.add(Level::warning, "SnapshotsNearLimit",
                fmt::format("there are {} volumes and snapshots, of {} at most", facts.rows,
                            limits::layers_max));
  verdict.well = facts.configured ? fmt::format(
                                        "{} of {} machines and volumes have a policy, and "
                                        "none is late",
                                        facts.with_policy, facts.entities)
                                  : "there are no policies: no points are taken";
  verdict.figures = {
      {"protected", count_of(facts.with_policy), "", "", "", std::to_string(facts.entities)},
      {"late", count_of(facts.late.size()), "", "0"},
      {"misconfigured", count_of(facts.problems.size()), "", "0"},
      {"layers", count_of(facts.rows), "", std::to_string(rows_warning), "",
       std::to_string(limits::layers_max)}};
  return verdict;
}

Verdict judge_sites(const CareFacts& facts) {
  Verdict verdict;
  for (const CareFacts::Problem& problem : facts.problems)
    if (problem.entity.empty())
      verdict.add(Level::unknown, "CareMisconfigured", "no lag is known: " + problem.text);
  for (const CareFacts::Plan& plan : facts.plans) add_plan(verdict, facts, plan);
  for (const CareFacts::Site& site : facts.sites) add_site(verdict, facts, site);
  for (const std::string& site : facts.unknown_sites)
    verdict.add(Level::warning, "SiteUnknown",
                fmt::format("a policy, a backup or a plan names site {0}, and there is none: "
                            "'sp-replicate site set {0} FILE'",
                            site));
  int64_t late = 0, longest_s = 0;
  for (const CareFacts::Lag& lag : facts.lags) {
    longest_s = std::max(longest_s, lag.lag_s);
    if (lag.lag_s <= lag.objective_s) continue;
    ++late;
    const bool far = lag.lag_s > objectives_critical * lag.objective_s;
    const std::string text =
        lag.is_backup
            ? fmt::format("backup {} has waited {} to go to site {}: see 'sp-replicate run {}'",
                          lag.entity, care::age_text(lag.lag_s), lag.site, lag.site)
            : fmt::format("the newest point of {} {} site {} is {} old; the objective is {}",
                          lag.entity, lag.is_received ? "from" : "at", lag.site,
                          care::age_text(lag.lag_s), care::age_text(lag.objective_s));
    verdict.add(far ? Level::critical : Level::warning, far ? "SiteFarBehind" : "SiteLate", text);
  }
  verdict.well = facts.sites.empty() ? "there are no other sites"
                                     : fmt::format("sites: {}, plans: {}, and nothing is late",
                                                   facts.sites.size(), facts.plans.size());
  verdict.figures = {
      {"sites", count_of(facts.sites.size())}, {"late", late, "", "0"}, {"lag", longest_s, "s"}};
  return verdict;
}

}  // namespace sp::check
