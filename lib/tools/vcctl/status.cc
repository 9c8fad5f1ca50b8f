// sp-vcctl status: tables for people, and the JSON that scripts of the original's users read.
#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/coverage.h"
#include "backup/volumecare/freezing.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/run.h"
#include "backup/volumecare/standing.h"
#include "backup/volumecare/times.h"
#include "tools/vcctl/verbs.h"

namespace sp::vcctl {

namespace {

// The sites that are known to have a point of this cluster.
std::vector<const api::Site*> sites_with(const keeper::View& view, const care::Point& point) {
  std::vector<const api::Site*> sites;
  for (const auto& [name, site] : view.sites)
    if (point.is_at(name)) sites.push_back(&site);
  return sites;
}

// The template to which the point has moved; empty: none.
std::string tier_of(const care::Point& point) {
  for (const care::Row& snapshot : point.snapshots)
    if (snapshot.tags.contains(care::tag::copy)) return snapshot.template_name;
  return "";
}

void put_entry(api::Json& json, const keeper::View& view, const care::KeptPoint& kept,
               const api::Site* at) {
  const care::Point& point = *kept.point;
  const double age_h = static_cast<double>(view.now.host_s - point.time_s) / 3600;
  json.begin_object().key("create_ts").number(point.time_s);
  json.key("age_in_h").raw(fmt::format("{:.4f}", age_h));
  json.key("id").begin_object().put("name", point.slot);
  json.put("location", at != nullptr ? at->id : view.location).end_object();
  json.key("entity_id").begin_object().put("name", point.entity).end_object();
  json.key("extra_info").begin_object().key("sp").begin_object().key("map").begin_object();
  std::set<std::string_view> keys;
  for (const care::Row& snapshot : point.disks()) {
    std::string_view key = snapshot.tag(view.estate.config.id_tag);
    if (key.empty() || !keys.insert(key).second) key = snapshot.tag(care::tag::volume);
    // By its id at home both sites know it.
    const std::string_view origin = snapshot.tag(api::site_tag::origin);
    json.put(fmt::format("~{}", key),
             "~" + (origin.empty() ? snapshot.global_id : api::global_id_of(origin)));
  }
  json.end_object().end_object().end_object();
  json.put("point", care::time_text(point.time_s)).put("policy", point.policy);
  json.put("from", point.site).put("at", at != nullptr ? at->name : "");
  json.put("kept", at != nullptr ? "" : care::why_text(kept.why));
  json.put("hold", at != nullptr ? "" : care::reason_of(point));
  json.key("lockedFor").number(at != nullptr ? int64_t{0} : point.locked_s());
  json.put_boolean("hasDefinition", point.definition() != nullptr);
  json.put("unfrozen", care::unfrozen_reason_of(point));
  json.put("tier", at != nullptr ? "" : tier_of(point)).end_object();
}

// Scripts take the first entry of a location for one to start from: so only whole points of
// this machine are there.
void print_json(const keeper::View& view, const std::map<std::string, care::Standing>& all) {
  const char* before = "[";
  for (const auto& [name, standing] : all) {
    api::Json json;
    json.begin_object().put("type", care::is_machine(name) ? "vm" : "volume");
    json.key("id").begin_object().put("name", name).put("location", view.location).end_object();
    json.put("policy", standing.policy).put("state", standing.state);
    json.put("problem", standing.problem).key("volumes").begin_array();
    for (size_t i = 0; standing.alive != nullptr && i < standing.alive->volumes.size(); ++i)
      json.text(care::shown_volume(standing.alive->volumes[i]));
    json.end_array().key("history").begin_array();
    for (const care::KeptPoint& kept : standing.points) {
      if (!kept.point->whole() || kept.point->earlier) continue;
      put_entry(json, view, kept, nullptr);
      for (const api::Site* const site : sites_with(view, *kept.point))
        put_entry(json, view, kept, site);
    }
    json.end_array().key("earlier").begin_array();
    for (const care::KeptPoint& kept : standing.points)
      if (kept.point->whole() && kept.point->earlier) put_entry(json, view, kept, nullptr);
    fmt::print("{}\n{}", before, json.end_array().end_object().take());
    before = ",";
  }
  fmt::print("{}\n", all.empty() ? "[]" : "\n]");
}

cli::Table table_of_entities(const keeper::View& view,
                             const std::map<std::string, care::Standing>& all) {
  cli::Table table({{"entity", "ENTITY"},
                    {"policy", "POLICY"},
                    {"volumes", "VOLUMES"},
                    {"points", "POINTS"},
                    {"newest", "NEWEST"},
                    {"age", "AGE"},
                    {"state", "STATE"}});
  for (const auto& [name, standing] : all) {
    const care::Point* const newest = standing.newest;
    table.add({care::shown_entity(view.estate, name), standing.policy,
               uint64_t{standing.alive != nullptr ? standing.alive->volumes.size() : 0},
               uint64_t{standing.points.size()},
               newest != nullptr ? care::time_text(newest->time_s) : "-",
               newest != nullptr ? care::age_text(view.now.host_s - newest->time_s) : "-",
               standing.state});
  }
  return table;
}

cli::Table table_of_points(const keeper::View& view, const care::Standing& standing) {
  cli::Table table({{"point", "POINT"},
                    {"slot", "SLOT"},
                    {"age", "AGE"},
                    {"volumes", "VOLUMES"},
                    {"from", "FROM"},
                    {"alsoAt", "ALSO-AT"},
                    {"kept", "KEPT"},
                    {"hold", "HOLD"},
                    {"machine", "MACHINE"},
                    {"tier", "TIER"},
                    {"freeze", "FREEZE"},
                    {"locked", "LOCKED"},
                    {"definition", "DEFINITION"}});
  for (const care::KeptPoint& kept : standing.points) {
    const care::Point& point = *kept.point;
    const size_t others = point.snapshots.size() - point.disks().size();
    std::string sites;
    for (const auto& [name, delay_s] : view.estate.delays_s)
      if (point.is_at(name)) sites += (sites.empty() ? "" : ",") + name;
    table.add(
        {care::time_text(point.time_s), point.slot, care::age_text(view.now.host_s - point.time_s),
         fmt::format("{}/{}", point.disks().size(), std::max<size_t>(point.of, others) - others),
         point.site.empty() ? "-" : point.site, sites.empty() ? "-" : sites,
         std::string(kept.why == care::Why::none ? "-" : care::why_text(kept.why)),
         care::reason_of(point),
         point.earlier                     ? "earlier"
         : point.entity != standing.entity ? point.entity
                                           : "-",
         tier_of(point).empty() ? "-" : tier_of(point),
         care::unfrozen_reason_of(point).empty() ? "-" : "failed",
         point.locked_s() > 0 ? care::age_text(point.locked_s()) : "-", others != 0 ? "yes" : "-"});
  }
  return table;
}

Status tell_last_run(Cluster& cluster, const keeper::View& view) {
  SP_TRY(const Bucket lock, cluster.read(keeper::lock_bucket));
  const auto last = api::parse_json(lock.value(keeper::last_run_key));
  if (!view.configured) {
    warn("there are no policies yet: write them by 'sp-vcctl config edit'");
  } else if (!last.ok()) {
    warn("no run has ended yet: 'systemctl enable --now sp-vcctl.timer' on the management nodes");
  } else if (const std::string error = (*last)["error"].text_or_empty(); !error.empty()) {
    warn("the last run failed: " + error);
  } else if ((*last)["braked"].integer_or_zero() != 0) {
    warn("the last run deleted nothing, as far more would go than usual: see 'sp-vcctl plan'");
  }
  return {};
}

}  // namespace

Status status(Cluster& cluster, const Values& v) {
  SP_TRY(const keeper::View view, cluster.look_at(v.entity));
  std::string chosen;
  if (!v.entity.empty()) {
    SP_TRY(chosen, care::find_entity(view.estate, v.entity));
  }
  const auto all = care::standings_of(view.estate, view.now, chosen);
  if (wants_json(cluster)) {
    print_json(view, all);
    return {};
  }
  (chosen.empty() ? table_of_entities(view, all) : table_of_points(view, all.at(chosen)))
      .print(cluster.remote().output);
  for (const auto& [name, standing] : all)
    if (!standing.problem.empty())
      warn(care::shown_entity(view.estate, name) + ": " + standing.problem);
  for (const care::Problem& lapse : care::lapses_of(view.estate))
    if (all.contains(lapse.entity))
      warn(care::shown_entity(view.estate, lapse.entity) + ": " + lapse.text);
  for (const care::Problem& split : care::splits_of(view.estate))
    if (all.contains(split.entity)) warn(split.entity + ": " + split.text);
  return tell_last_run(cluster, view);
}

}  // namespace sp::vcctl
