#include <algorithm>
#include <set>

#include "tools/stats/parts.h"

namespace sp::stats {

namespace {

void add_entities(Samples& out, const Labels& labels, const check::CareFacts& facts) {
  std::set<std::string> late, misconfigured;
  for (const check::CareFacts::Late& one : facts.late) late.insert(one.entity);
  for (const check::CareFacts::Problem& one : facts.problems) misconfigured.insert(one.entity);
  const bool is_valid = misconfigured.erase("") == 0;
  out.add(Metric::care_config_valid, labels, is_valid);
  if (!is_valid) return;
  for (const std::string& entity : late)
    out.add(Metric::care_late, labels.with("entity", entity), 1);
  for (const std::string& entity : misconfigured)
    out.add(Metric::care_misconfigured, labels.with("entity", entity), 1);
  for (const check::CareFacts::Problem& lapse : facts.lapses)
    out.add(Metric::care_ended, labels.with("entity", lapse.entity), 1);
  const auto beyond = [](uint64_t all, uint64_t some) { return all - std::min(all, some); };
  const std::pair<const char*, uint64_t> counts[] = {
      {"ok", beyond(facts.with_policy, late.size())},
      {"late", late.size()},
      {"misconfigured", misconfigured.size()},
      {"unprotected", beyond(facts.entities, facts.with_policy)}};
  for (const auto& [state, count] : counts)
    out.add(Metric::care_entities, labels.with("state", state), count);
}

void add_sites(Samples& out, const Labels& labels, const check::CareFacts& facts) {
  for (const std::string& site : facts.unknown_sites)
    out.add(Metric::site_unknown, labels.with("site", site), 1);
  for (const check::CareFacts::Site& site : facts.sites) {
    if (!site.bad_copies.empty())
      out.add(Metric::site_bad_copies, labels.with("site", site.name), site.bad_copies.size());
    if (!site.is_sent_to || (site.heard_s == 0 && site.error.empty())) continue;
    const Labels own = labels.with("site", site.name);
    out.add(Metric::site_reachable, own, site.error.empty());
    out.add(Metric::site_heard_timestamp_seconds, own, site.heard_s);
  }
  for (const check::CareFacts::Lag& lag : facts.lags) {
    const Labels own =
        labels.with("site", lag.site).with("entity", lag.is_received ? "" : lag.entity);
    out.add(Metric::site_lag_seconds, own, lag.lag_s);
    out.add(Metric::site_objective_seconds, own, lag.objective_s);
  }
}

void add_plan(Samples& out, const Labels& labels, const check::CareFacts::Plan& plan) {
  const Labels own = labels.with("plan", plan.name);
  out.add(Metric::dr_running, own, !plan.stands_by);
  out.add(Metric::dr_two_owners, own, plan.attached_unowned > 0);
  out.add(Metric::dr_risks, own, plan.risks.size());
  if (plan.stands_by)
    out.add(Metric::dr_tested_timestamp_seconds, own, plan.test_passed ? plan.tested_s : 0);
  if (plan.test_every_s > 0) out.add(Metric::dr_test_every_seconds, own, plan.test_every_s);
}

}  // namespace

Samples care_samples(const Labels& labels, const check::CareFacts& facts) {
  Samples out;
  add_entities(out, labels, facts);
  if (facts.last_run) {
    out.add(Metric::care_brake, labels, facts.last_run->braked);
    out.add(Metric::care_last_run_timestamp_seconds, labels, facts.last_run->time_s);
    out.add(Metric::care_last_run_failed, labels, !facts.last_run->error.empty());
  } else if (facts.with_policy > 0) {
    out.add(Metric::care_last_run_timestamp_seconds, labels, 0);
  }
  add_sites(out, labels, facts);
  out.add(Metric::stores_counted, labels, !facts.has_uncounted_store);
  for (const auto& [store, tenant, template_name, bytes] : facts.stored)
    out.add(Metric::store_bytes,
            labels.with("store", store).with("tenant", tenant).with("template", template_name),
            bytes);
  for (const check::CareFacts::Plan& plan : facts.plans) add_plan(out, labels, plan);
  return out;
}

}  // namespace sp::stats
