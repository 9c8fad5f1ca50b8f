// SpCare, SpCarePoints and SpPointHold: VolumeCare, sites and plans as this cluster has them
// written down. No other site is asked.
#include <fmt/format.h>

#include <algorithm>

#include "backup/sites/home.h"
#include "backup/volumecare/coverage.h"
#include "backup/volumecare/freezing.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/site_config.h"
#include "backup/volumecare/standing.h"
#include "backup/volumecare/store_config.h"
#include "mgmt/calls/page.h"
#include "mgmt/jobs/expiry.h"
#include "mgmt/planning/related_rows.h"
#include "mgmt/planning/views.h"

namespace sp::mgmt {

namespace {

// Of the modules above this one: backup/volumecare/lock.h, backup/volumecare/run.h,
// tools/replicate/verbs.h, sites/dr_ledger.h.
constexpr char care_lock_bucket[] = "vc-lock", care_lock_key[] = "run", care_last_key[] = "last";
constexpr char site_state_bucket[] = "site-state", plans_bucket[] = "dr";
constexpr auto run_patience = std::chrono::seconds(20);  // more than a living run is silent

constexpr size_t summary_rows_per_turn = 256;
// A summary serves for one second for so many volumes and snapshots.
constexpr size_t summary_rows_per_second = 2500, summary_age_s_max = 30;

// What needs somebody first.
constexpr std::string_view care_states[] = {"misconfigured", "unprotected", "late", "new", "ok",
                                            "gone",          "received"};

const map::KeyValueBucket& bucket_or_none(const map::Map& map, const char* name) {
  static const map::KeyValueBucket none;
  const auto at = map.buckets.find(name);
  return at == map.buckets.end() ? none : at->second;
}

std::string stored_text(const map::Map& map, const char* bucket, const std::string& key) {
  const auto& pairs = bucket_or_none(map, bucket).pairs;
  const auto at = pairs.find(key);
  return at == pairs.end() ? "" : at->second;
}

Value stored_record(const map::Map& map, const char* bucket, const std::string& key) {
  auto value = parse_json(stored_text(map, bucket, key));
  return value.ok() ? std::move(value).value() : Value();
}

Result<care::Config> stored_policies(const map::Map& map) {
  const std::string text = stored_text(map, care::config_bucket, care::config_key);
  return text.empty() ? care::Config() : care::parse_config(text, "config");
}

care::Now care_time(Context& context) {
  const wire::ClusterTime time = context.member().time();
  return {context.time_ms() / 1000, time.now_ms / 1000, time.due_ms / 1000};
}

void put_standing(Json& json, const care::Estate& estate, const care::Standing& standing) {
  json.put("entity", standing.entity).put("name", care::shown_entity(estate, standing.entity));
  json.put("policy", standing.policy).put("state", standing.state).put("problem", standing.problem);
  json.put_number("volumeCount", standing.alive == nullptr ? 0 : standing.alive->volumes.size());
  json.put_number("pointCount", standing.points.size());
  json.key("newest").number(standing.newest == nullptr ? 0 : standing.newest->time_s);
}

// What SpCare tells of all entities.
struct CareSummary {
  struct Entity {
    ptrdiff_t rank = 0;  // in care_states
    std::string name, searched, json;
  };
  struct Lag {
    int64_t lag_s = 0, objective_s = 0;
  };
  std::vector<Entity> entities;  // in the order of the list
  std::map<std::string, uint64_t> states;
  std::map<std::string, std::vector<Lag>> lags;  // by site or store
  std::map<std::string, uint64_t> received;      // series, likewise
};

// `known`: the entities that the summary has.
void add_to_summary(CareSummary& summary, std::set<std::string>& known, const care::Estate& estate,
                    const care::Now& now) {
  for (const auto& [id, series] : estate.points)
    if (!known.contains(id.entity)) ++summary.received[id.site];
  for (auto& [site, lags] : summary.lags)
    for (const care::SiteLag& lag : care::lags_at(estate, site, now.host_s))
      if (!known.contains(lag.series->front().entity)) lags.push_back({lag.lag_s, lag.objective_s});
  for (const auto& [entity, one] : care::standings_of(estate, now, "", false)) {
    if (!known.insert(entity).second) continue;
    ++summary.states[one.state];
    std::string name = care::shown_entity(estate, entity);
    std::string text = fmt::format("{} {} {}", name, one.policy, one.state);
    for (size_t i = 0; one.alive != nullptr && i < one.alive->volumes.size(); ++i)
      text += " " + one.alive->volumes[i].name;
    Json json;
    put_standing(json.begin_object(), estate, one);
    summary.entities.push_back({std::ranges::find(care_states, one.state) - std::begin(care_states),
                                std::move(name), std::move(text), json.end_object().take()});
  }
}

// A few machines in each turn of the reactor, so that other calls do not wait.
Task<CareSummary> summarize_care(Context& context, care::Config config) {
  Core& core = context.core();
  CareSummary summary;
  for (const char* const bucket : {sites_bucket, care::stores_bucket})
    for (const auto& [name, text] : bucket_or_none(core.map(), bucket).pairs) summary.lags[name];
  std::set<VolumeId> open;
  for (const auto by : {VolumeIndex::By::volume, VolumeIndex::By::snapshot})
    for (const VolumeId id : core.index().ids(VolumeIndex::key(by))) open.insert(open.end(), id);
  std::set<std::string> known;
  while (!open.empty()) {
    RelatedRows related(core.map(), core.index(), config);
    const size_t rows_max = related.ids().size() + summary_rows_per_turn;
    while (!open.empty() && related.ids().size() < rows_max)
      related.add(open.extract(open.begin()).value());
    for (const VolumeId id : related.ids()) open.erase(id);
    add_to_summary(summary, known, related.estate(), care_time(context));
    if (!open.empty()) SP_AWAIT_DONE(io::next_turn(core.host.reactor));
  }
  std::ranges::sort(summary.entities, [](const auto& a, const auto& b) {
    return a.rank != b.rank ? a.rank < b.rank : comes_before(a.name, b.name);
  });
  co_return summary;
}

// All readers share a summary. The larger the cluster is, the longer it serves.
struct SharedCareSummary {
  explicit SharedCareSummary(Core& core) : lock(core.host.reactor) {}
  io::TaskLock lock;
  CareSummary summary;
  io::Instant valid_until{INT64_MIN};
  std::vector<uint64_t> versions;  // of the buckets with the policies, sites and stores
};

// The result is valid until the next wait.
Task<const CareSummary*> shared_care_summary(Context& context, care::Config config) {
  Core& core = context.core();
  auto& shared = core.shared<SharedCareSummary>();
  std::vector<uint64_t> versions;
  for (const char* const bucket : {care::config_bucket, sites_bucket, care::stores_bucket})
    versions.push_back(bucket_or_none(core.map(), bucket).version);
  SP_AWAIT_VALUE(const io::TaskLock::Guard guard, shared.lock.acquire());
  if (core.now() >= shared.valid_until || versions != shared.versions) {
    SP_AWAIT_VALUE(shared.summary, summarize_care(context, std::move(config)));
    const size_t age_s = core.map().volumes.size() / summary_rows_per_second;
    shared.valid_until = core.now() + std::chrono::seconds(std::min(age_s, summary_age_s_max));
    shared.versions = std::move(versions);
  }
  co_return &shared.summary;
}

void put_entities(Json& json, const CareSummary& summary, const Paging& paging) {
  std::vector<const CareSummary::Entity*> rows;
  for (const CareSummary::Entity& one : summary.entities)
    if (paging.wants_all() || paging.matches(one.searched)) rows.push_back(&one);
  json.key("states").begin_object();
  for (const auto& [state, count] : summary.states) json.put_number(state, count);
  const auto [first, end] = paging.range(rows.size());
  json.end_object().put_number("total", rows.size()).put_number("offset", first);
  json.key("rows").begin_array();
  for (size_t i = first; i < end; ++i) json.raw(rows[i]->json);
  json.end_array();
}

void put_lag(Json& json, const CareSummary& summary, const std::string& site,
             const care::StoreConfig* store = nullptr) {
  const auto lags = summary.lags.find(site);
  if (lags == summary.lags.end()) return;  // it is newer than the summary
  const uint64_t received = summary.received.contains(site) ? summary.received.at(site) : 0;
  uint64_t sent = 0, late = 0;
  int64_t lag_s = 0;
  for (const CareSummary::Lag& lag : lags->second) {
    ++sent;
    late += lag.lag_s > (store == nullptr ? lag.objective_s : store->lag_max_s(lag.objective_s));
    lag_s = std::max(lag_s, lag.lag_s);
  }
  json.put_number("sent", sent).put_number("late", late).put_number("received", received);
  json.key("lag").number(lag_s);
}

void put_store_state(Json& json, const map::Map& map, const std::string& name,
                     const CareSummary* summary) {
  const auto state_of = [&](const char* verb) {
    return care::parse_store_state(
        stored_text(map, care::store_state_bucket, care::store_state_key(name, verb)));
  };
  const auto store = care::parse_store(name, stored_text(map, care::stores_bucket, name), name);
  std::string error = store.ok() ? "" : store.error().message();
  for (const char* const verb : {"run", "prune", "verify"})
    if (error.empty()) error = state_of(verb).error;
  json.begin_object().put("name", name).key("heard").number(state_of("run").succeeded_s);
  json.put("error", error)
      .put_boolean("store", true)
      .put_number("damaged", state_of("damage").lines.size());
  if (summary != nullptr && store.ok()) put_lag(json, *summary, name, &*store);
  json.end_object();
}

void put_site_states(Json& json, const map::Map& map, const CareSummary* summary) {
  json.key("sites").begin_array();
  for (const auto& [name, text] : bucket_or_none(map, sites_bucket).pairs) {
    const auto site = parse_site(name, text, name);
    const Value state = stored_record(map, site_state_bucket, name);
    json.begin_object().put("name", name).key("heard").number(state["heard"].integer_or_zero());
    json.put("error", site.ok() ? state["error"].text_or_empty() : site.error().message());
    if (summary != nullptr) put_lag(json, *summary, name);
    json.end_object();
  }
  for (const auto& [name, text] : bucket_or_none(map, care::stores_bucket).pairs)
    put_store_state(json, map, name, summary);
  json.end_array();
}

void put_plan_states(Json& json, const map::Map& map) {
  json.key("plans").begin_array();
  for (const auto& [key, text] : bucket_or_none(map, plans_bucket).pairs) {
    if (!key.starts_with("plan.")) continue;
    const std::string name = key.substr(5);
    const Value term = stored_record(map, plans_bucket, "term." + name),
                work = stored_record(map, plans_bucket, "work." + name),
                tested = stored_record(map, plans_bucket, "tested." + name);
    const std::string owner = term["site"].text_or_empty(), phase = work["phase"].text_or_empty();
    const bool owns = owner == work["here"].text_or_empty();
    const bool behind = work["term"].integer_or_zero() != term["term"].integer_or_zero();
    care::Faults ignored;
    const auto sections = care::parse_sections(text, ignored);
    json.begin_object().put("name", name).put("owner", owner);
    json.put("state", owner.empty() || phase.empty()                      ? "unknown"
                      : !owns && phase != "standby" && phase != "leaving" ? "superseded"
                      : owns && behind                                    ? "offered"
                                                                          : phase);
    json.key("term").number(term["term"].integer_or_zero());
    json.key("tested").number(tested["time"].integer_or_zero());
    json.put_boolean("passed", tested["passed"].boolean_or_false()).key("testEvery");
    json.number(
        sections.empty() ? 0 : care::Keys(sections[0], ignored).seconds("test-every").value_or(0));
    json.end_object();
  }
  json.end_array();
}

void put_kept(Json& json, const care::Estate& estate, const care::KeptPoint& kept) {
  const care::Point& point = *kept.point;
  json.begin_object().key("time").number(point.time_s).put("slot", point.slot);
  json.put("from", point.site).put_boolean("whole", point.whole());
  json.put("kept", kept.why == care::Why::none ? "" : care::why_text(kept.why));
  if (const std::string why = care::unfrozen_reason_of(point); !why.empty())
    json.put("unfrozen", why);
  json.put("hold", care::reason_of(point)).key("alsoAt").begin_array();
  for (const auto& [site, delay_s] : estate.delays_s)
    if (point.is_at(site)) json.text(site);
  json.end_array().end_object();
}

Reply care_overview(Context& context, SpCare request) {
  const map::Map& map = context.map();
  const auto config = stored_policies(map);
  const CareSummary* summary = nullptr;
  if (config.ok()) {
    SP_AWAIT_VALUE(summary, shared_care_summary(context, *config));
  }
  Json json;
  json.begin_object().key("time").number(care_time(context).host_s);
  json.put_boolean("configured", !stored_text(map, care::config_bucket, care::config_key).empty());
  json.put("fault", config.ok() ? "" : config.error().message());
  json.key("lastRun").raw(to_json(stored_record(map, care_lock_bucket, care_last_key)));
  if (summary != nullptr) put_entities(json, *summary, Paging(request));
  put_site_states(json, map, summary);
  put_plan_states(json, map);
  co_return json.end_object().take();
}

// It has all that concerns this machine or volume.
Result<care::Estate> stored_estate(const Context& context, const std::string& called) {
  SP_TRY(const care::Config config, stored_policies(context.map()));
  RelatedRows related(context.map(), context.index(), config);
  related.add_called(called);
  return related.estate();
}

Reply care_points(Context& context, SpCarePoints request) {
  const std::string& entity = request.entity;
  const Paging paging(request.page);
  SP_TRY(const care::Estate estate, stored_estate(context, entity));
  const care::Now now = care_time(context);
  const auto all = care::standings_of(estate, now, entity);
  const auto found = all.find(entity);
  if (found == all.end())
    return Error(Code::not_found, care::in_quotes(entity) + " has neither volumes nor points here");
  const care::Standing& standing = found->second;
  Json json;
  put_standing(json.begin_object().key("time").number(now.host_s), estate, standing);
  json.key("volumes").begin_array();
  for (size_t i = 0; standing.alive != nullptr && i < standing.alive->volumes.size(); ++i)
    json.text(care::shown_volume(standing.alive->volumes[i]));
  std::vector<care::KeptPoint> rows = standing.points;
  std::erase_if(rows, [&](const auto& kept) { return !paging.matches(kept.point->slot); });
  const auto [first, end] = paging.range(rows.size());
  json.end_array().put_number("total", rows.size()).put_number("offset", first);
  json.key("rows").begin_array();
  for (size_t i = first; i < end; ++i) put_kept(json, estate, rows[i]);
  return json.end_array().end_object().take();
}

Result<std::vector<VolumeId>> snapshots_to_hold(const Context& context,
                                                const SpPointHold& request) {
  SP_TRY(const care::Estate estate, stored_estate(context, request.entity));
  SP_TRY(const care::Point* const point, care::find_point(estate, request.entity, request.point));
  std::vector<VolumeId> ids;
  for (const care::Row& row : point->snapshots) ids.push_back(static_cast<VolumeId>(row.serial));
  return ids;
}

// A run that has looked before the tags were there may yet delete the point. So it is held for sure
// only when that run is over, or has stopped to renew its lock.
Reply await_care_run(Context& context, std::vector<VolumeId> snapshots) {
  const auto holder = [&] { return stored_text(context.map(), care_lock_bucket, care_lock_key); };
  const auto has_ended = [holder, was = holder()] { return was.empty() || holder() != was; };
  const uint64_t version = bucket_or_none(context.map(), care_lock_bucket).version;
  SP_AWAIT(const bool is_over, context.wait(has_ended, run_patience));
  const map::Map& map = context.map();
  for (const VolumeId id : snapshots)
    if (!map.volumes.contains(id) || !is_shown(map, id))
      co_return Error(Code::not_found, "a run of VolumeCare has deleted the point meanwhile");
  if (is_over || bucket_or_none(map, care_lock_bucket).version == version) co_return context.ok();
  co_return Error(Code::transient,
                  "a run of VolumeCare that began before is still at work, and may "
                  "delete the point: hold it again");
}

Reply point_hold(Context& context, SpPointHold request, Fields& faults) {
  const std::string tag = care::reason_tag(request.reason.empty() ? "held" : request.reason);
  if (tag.size() > limits::name_bytes_max)
    faults.fault("the reason is too long: a tag holds about 200 letters");
  SP_CO_CHECK(faults.finish());
  SP_CO_TRY(const auto snapshots, snapshots_to_hold(context, request));
  ExpiryLocks& expiry = context.core().shared<ExpiryLocks>();
  std::vector<io::AtExit> kept;
  for (const VolumeId id : snapshots) {
    if (expiry.is_expiring(id))
      co_return Error(Code::refused, "the point is being deleted: its time has come");
    kept.push_back(expiry.keep(id));
  }
  SP_CO_CHECK(context.check_may_wait());
  for (const VolumeId id : snapshots) {
    map::UpdateVolume hold{.volume = id};
    hold.tags[care::tag::hold] = tag;
    // The hold comes first: retention may delete a point that has neither hold nor date.
    SP_AWAIT_CHECK(context.propose(hold));
    const auto lineage = context.map().lineages.find(id);
    if (lineage != context.map().lineages.end() && lineage->second.delete_at_s != 0)
      SP_AWAIT_CHECK(context.propose(map::UpdateSnapshot{id, 0}));
  }
  SP_AWAIT_RETURN(await_care_run(context, snapshots));
}

}  // namespace

CallRows page_care_calls() { return {care_overview, care_points, point_hold}; }

}  // namespace sp::mgmt
