#include "tools/check/facts.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/sites/dr_talk.h"
#include "backup/volumecare/coverage.h"
#include "backup/volumecare/run.h"
#include "backup/volumecare/store_bytes.h"
#include "backup/volumecare/store_config.h"
#include "tools/dr/backups.h"
#include "tools/dr/readiness.h"
#include "tools/replicate/verbs.h"
#include "tools/vcctl/cluster.h"

namespace sp::check {

namespace {

constexpr int64_t late_after_slots = 3;

api::Value record_in(const vcctl::Bucket& bucket, const std::string& key) {
  auto record = api::parse_json(bucket.value(key));
  return record.ok() ? std::move(record).value() : api::Value();
}

void add_entities(const care::Estate& estate, CareFacts& facts) {
  facts.entities = estate.entities.size();
  for (const auto& [name, entity] : estate.entities) {
    const care::Policy* const policy = estate.policy_of(entity);
    if (policy == nullptr || !entity.problem.empty()) continue;
    ++facts.with_policy;
    const care::Series* const own = estate.series(name);
    const care::Point* const newest = own == nullptr ? nullptr : care::newest_whole(*own);
    const int64_t age_s =
        facts.now_s - (newest != nullptr ? newest->time_s : entity.volumes[0].created_s);
    if (age_s > late_after_slots * policy->every_s)
      facts.late.push_back({care::shown_entity(estate, name), age_s});
  }
  for (care::Problem& problem : care::problems_of(estate))
    facts.problems.push_back({care::shown_entity(estate, problem.entity), std::move(problem.text)});
  for (care::Problem& split : care::splits_of(estate))
    facts.problems.push_back({std::move(split.entity), std::move(split.text)});
  for (care::Problem& lapse : care::lapses_of(estate))
    facts.lapses.push_back({care::shown_entity(estate, lapse.entity), std::move(lapse.text)});
}

// Whether anything is sent there.
bool add_sent(const care::Estate& estate, const std::string& site, CareFacts& facts) {
  const size_t before = facts.lags.size();
  for (const care::SiteLag& lag : care::lags_at(estate, site, facts.now_s))
    facts.lags.push_back({site, care::shown_entity(estate, lag.series->front().entity), false,
                          lag.lag_s, lag.objective_s});
  if (const care::Row* const backup = care::oldest_backup_for(estate, site))
    facts.lags.push_back({site, care::shown_volume(*backup), false, facts.now_s - backup->created_s,
                          care::backup_late_after_s, true});
  return facts.lags.size() > before;
}

void add_received(const care::Estate& estate, const std::string& site, CareFacts& facts) {
  std::optional<CareFacts::Lag> least;
  for (const auto& [id, series] : estate.points) {
    // What runs here, as after a fail-over, gets nothing from there.
    if (id.site != site || id.earlier != 0 || estate.entities.contains(id.entity)) continue;
    const care::Point* const point = care::newest_whole(series);
    if (point == nullptr || point->has_tag(care::tag::fetched) || point->has_tag(care::tag::ended))
      continue;
    const care::Policy* const policy = estate.config.find(point->policy);
    if (policy == nullptr) continue;
    const CareFacts::Lag lag{site, care::shown_entity(estate, id.entity), true,
                             facts.now_s - std::min(point->time_s, point->arrived_s),
                             policy->objective_s};
    if (!least || lag.lag_s - lag.objective_s < least->lag_s - least->objective_s) least = lag;
  }
  if (least) facts.lags.push_back(*least);
}

// For the alarms a store is a site. A run with nothing to upload does not ask it, so only a failed
// run counts as silence.
void add_store(const care::Estate& estate, const care::StoreConfig& store,
               const vcctl::Bucket& states, CareFacts& facts) {
  const auto state_of = [&](const char* verb) {
    return care::parse_store_state(states.value(care::store_state_key(store.name, verb)));
  };
  const size_t first_lag = facts.lags.size();
  const care::StoreState run = state_of("run"), damage = state_of("damage");
  facts.sites.push_back({store.name, add_sent(estate, store.name, facts),
                         run.error.empty() ? facts.now_s : run.succeeded_s, run.error});
  for (CareFacts::Lag& lag : std::span(facts.lags).subspan(first_lag))
    lag.objective_s = store.lag_max_s(lag.objective_s);
  for (const std::string& point : damage.lines)
    facts.sites.back().bad_copies.push_back(fmt::format(
        "backup {} in store {} is damaged: see DAMAGE in sp-backup(8)", point, store.name));
  for (const std::string& entity : state_of("unclaimed").lines)
    facts.problems.push_back(
        {"store " + store.name,
         fmt::format("it keeps backups of {0}, which this cluster does not know, beyond "
                     "remote.after-delete: restore it, or run 'sp-backup delete {1} {0} all --yes'",
                     entity, store.name)});
  for (const char* const verb : {"prune", "verify"})
    if (const std::string error = state_of(verb).error; !error.empty())
      facts.problems.push_back(
          {"store " + store.name, fmt::format("'sp-backup {}' has failed: {}", verb, error)});
}

void add_stored_bytes(const std::string& store, const vcctl::Bucket& records,
                      const vcctl::Bucket& states, CareFacts& facts) {
  const auto counted = care::parse_store_bytes(records.value(store));
  if (!counted) {
    // Its points are counted from the first upload on. Until then it has no bytes either.
    if (!states.value(care::store_state_key(store, "count")).empty())
      facts.has_uncounted_store = true;
    return;
  }
  for (const auto& [tenant, templates] : counted->bytes)
    for (const auto& [name, bytes] : templates)
      facts.stored.push_back({store, tenant, name, bytes});
}

Status add_stores(vcctl::Cluster& cluster, const care::Estate& estate, const vcctl::Bucket& stores,
                  CareFacts& facts) {
  if (stores.pairs.empty()) return {};
  SP_TRY(const vcctl::Bucket states, cluster.read(care::store_state_bucket));
  SP_TRY(const vcctl::Bucket bytes, cluster.read(care::store_bytes_bucket));
  for (const auto& [name, text] : stores.pairs) {
    add_stored_bytes(name, bytes, states, facts);
    if (const auto store = care::parse_store(name, text, name); store.ok())
      add_store(estate, *store, states, facts);
    else
      facts.problems.push_back({"store " + name, store.error().message()});
  }
  return {};
}

// Returns the sites that they name.
std::set<std::string> add_plans(const care::Estate& estate, const vcctl::Bucket& bucket,
                                const vcctl::Bucket& stores, CareFacts& facts) {
  const sites::PolicyStores own_stores = sites::policy_stores_of(estate.config, stores.pairs);
  std::set<std::string> peers;
  for (const std::string& name : sites::plans_in(bucket.pairs)) {
    const auto ledger = sites::ledger_of(bucket.pairs, name);
    if (!ledger.ok()) {
      facts.problems.push_back({"plan " + name, ledger.error().message()});
      continue;
    }
    const api::Value tested = record_in(bucket, "tested." + name);
    CareFacts::Plan plan{name,
                         !ledger->owns() && !ledger->is_superseded(),
                         tested["time"].integer_or_zero(),
                         ledger->plan.test_every_s,
                         tested["passed"].boolean_or_false(),
                         ledger->term.site,
                         ledger->is_superseded()};
    if (ledger->is_superseded())
      for (const dr::Member& member : dr::live_members(estate, *ledger))
        for (const care::Row& volume : member.alive->volumes)
          plan.attached_unowned += estate.attached.contains(volume.global_id) ? 1 : 0;
    plan.risks = dr::risks_of(estate, *ledger, facts.now_s);
    if (dr::runs_here(*ledger) && !ledger->is_home())
      for (std::string& text :
           dr::ending_backups(*ledger, own_stores, dr::live_members(estate, *ledger), true))
        facts.lapses.push_back({"plan " + name, std::move(text)});
    peers.insert(ledger->peer());
    facts.plans.push_back(std::move(plan));
  }
  return peers;
}

}  // namespace

Result<CareFacts> look_at_care(cli::Remote& remote) {
  vcctl::Cluster cluster(remote);
  return look_at_care(cluster);
}

Result<CareFacts> look_at_care(vcctl::Cluster& cluster) {
  CareFacts facts;
  auto view = cluster.look();
  if (!view.ok() && view.error().code() == Code::invalid) {  // plans do not depend on policies
    facts.problems.push_back({"", view.error().message()});
    view = cluster.look(care::Config());
  }
  if (!view.ok()) return view.error();
  SP_TRY(const vcctl::Bucket lock, cluster.read(keeper::lock_bucket));
  SP_TRY(const vcctl::Bucket states, cluster.read(station::state_bucket));
  SP_TRY(const vcctl::Bucket plans, cluster.read(sites::dr_bucket));
  facts.now_s = view->now.host_s;
  facts.configured = view->configured;
  facts.rows = view->estate.rows;
  if (facts.problems.empty()) add_entities(view->estate, facts);
  if (const api::Value run = record_in(lock, keeper::last_run_key); !run.is_null())
    facts.last_run =
        CareFacts::Run{run["time"].integer_or_zero(), run["braked"].integer_or_zero() != 0,
                       run["error"].text_or_empty()};
  for (const auto& [name, site] : view->sites) {
    const api::Value state = record_in(states, name);
    facts.sites.push_back({name, add_sent(view->estate, name, facts),
                           state["heard"].integer_or_zero(), state["error"].text_or_empty()});
    const api::Value bad = record_in(states, station::bad_copies_key(name));
    for (const auto& [what, text] : bad.members())
      facts.sites.back().bad_copies.push_back(text.text_or_empty());
    add_received(view->estate, name, facts);
  }
  SP_TRY(const vcctl::Bucket stores, cluster.read(care::stores_bucket));
  SP_CHECK(add_stores(cluster, view->estate, stores, facts));
  std::set<std::string> named = add_plans(view->estate, plans, stores, facts);
  named.merge(care::wanted_sites(view->estate));
  for (const std::string& name : named)
    if (std::ranges::count(facts.sites, name, &CareFacts::Site::name) == 0)
      facts.unknown_sites.push_back(name);
  return facts;
}

}  // namespace sp::check
