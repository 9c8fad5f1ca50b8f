#include "backup/sites/dr_obstacles.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <set>

#include "api/fields.h"
#include "cluster/map/protection.h"
#include "cluster/map/tenant_rules.h"

namespace sp::sites {

namespace {

constexpr size_t volumes_per_question = 1000;  // so that it fits into a frame
constexpr size_t objections_max = 100;         // of each kind in an answer
constexpr size_t trial_fault_bytes_max = 700;
constexpr int64_t trial_valid_s = 3600;

std::string machine_in_the_way(const care::Estate& estate, const Ledger& ledger,
                               const care::Point& point) {
  const care::Identity identity = care::identity_of(point);
  for (const care::Entity* const alive : estate.entities_labelled(identity.label)) {
    const bool is_it = care::is_same(alive->identity, identity) ||
                       care::volumes_of(*alive).overlaps(care::volumes_of(point));
    if (!is_it && !group_of(ledger.plan, alive->name, alive->volumes)) continue;
    return fmt::format(
        "{} has a volume here already, {}: delete it, or change its tags{}", point.entity,
        care::shown_volume(alive->volumes[0]),
        is_it ? "" : fmt::format(", or let the plan select only {}", care::full_name(identity)));
  }
  return "";
}

// What all machines need together.
void put_needs(api::Json& json, const map::Map& map,
               const std::vector<const care::Entity*>& machines) {
  std::map<map::Owner, map::TenantUsage> owners;
  std::set<std::string> templates;
  for (const care::Entity* const machine : machines) {
    for (const care::Row& volume : machine->volumes) {
      if (map.templates.contains(volume.template_name)) templates.insert(volume.template_name);
      if (machine->identity.owner.is_none()) continue;
      ++owners[machine->identity.owner].volumes;
      owners[machine->identity.owner].bytes += volume.size_bytes;
    }
  }
  json.key("owners").begin_object();
  for (const auto& [owner, usage] : owners)
    json.key(map::owner_text(owner))
        .begin_object()
        .put_number("volumes", usage.volumes)
        .put_number("bytes", usage.bytes)
        .end_object();
  json.end_object().key("templates").begin_object();
  for (const std::string& name : templates) {
    const map::Protection has = map::protection_of(map, map.templates.at(name).group);
    json.key(name)
        .begin_object()
        .put_number("copies", has.copies)
        .put_number("faultSets", has.fault_sets);
    json.put_number("minCopies", has.min_copies)
        .put_boolean("encrypted", has.is_encrypted)
        .end_object();
  }
  json.end_object();
}

// Each volume as the tags that say who it is in a point.
void put_machine(api::Json& json, const care::Entity& machine) {
  json.key(machine.name).begin_array();
  for (care::Take::Item& item : care::take_of({}, machine, "", 0).items) {
    Pairs tags{{map::owner_tag, map::owner_to_tag(machine.identity.owner)}};
    for (const char* const key :
         {care::tag::volume, care::tag::born, care::tag::name, care::tag::cloud})
      if (item.tags.contains(key)) tags[key] = item.tags[key];
    put_pairs(json.begin_object(), "tags", tags);
    json.end_object();
  }
  json.end_array();
}

constexpr std::pair<const char*, std::vector<std::string> Objections::*> objection_kinds[] = {
    {"obstacles", &Objections::obstacles},
    {"concerns", &Objections::concerns},
    {"remarks", &Objections::remarks}};

std::string printable_objection(const api::Value& value) {
  std::string text = value.text_or_empty();
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

Task<Result<Objections>> collect_objections(Caller& caller, std::vector<std::string> questions) {
  Objections heard;
  for (; !questions.empty(); questions.pop_back()) {
    SP_AWAIT(const api::Value answer, caller.link().ask(questions.back()));
    for (const auto& [key, list] : objection_kinds)
      for (const api::Value& value : answer[key].elements())
        (heard.*list).push_back(printable_objection(value));
    if (heard.untried_hook.empty()) heard.untried_hook = printable_objection(answer["untried"]);
  }
  co_return std::move(heard);
}

std::vector<care::Point> points_in_question(const api::Value& question, const std::string& site) {
  std::vector<care::Point> points;
  for (const auto& [entity, volumes] : question["machines"].members()) {
    if (volumes.elements().empty()) continue;
    care::Point& point = points.emplace_back(care::Point{site, entity});
    for (const api::Value& volume : volumes.elements())
      point.snapshots.emplace_back(care::row_of(volume)).tags[care::tag::from] = site;
  }
  return points;
}

void judge_needs(const map::Map& map, const api::Site& site, const api::Value& question,
                 Objections& found) {
  const auto count = [](const api::Value& number) {
    return static_cast<uint64_t>(std::max<int64_t>(number.integer_or_zero(), 0));
  };
  for (const auto& [text, more] : question["owners"].members()) {
    const map::Owner owner = map::owner_from_text(text);
    Status status = map::check_has_owner(map, owner);
    if (status.ok())
      status =
          map::check_quota_for(map, owner.name, {count(more["bytes"]), count(more["volumes"])});
    if (!status.ok()) found.concerns.push_back(status.error().message());
  }
  for (const auto& [name, had] : question["templates"].members()) {
    const auto row = map.templates.find(site.template_name.empty() ? name : site.template_name);
    if (row == map.templates.end()) continue;
    const map::Protection before{.copies = static_cast<uint32_t>(count(had["copies"])),
                                 .fault_sets = static_cast<uint32_t>(count(had["faultSets"])),
                                 .min_copies = static_cast<uint32_t>(count(had["minCopies"])),
                                 .is_encrypted = had["encrypted"].boolean_or_false()};
    const std::string loss = map::weakening(before, map::protection_of(map, row->second.group));
    if (!loss.empty())
      found.remarks.push_back(fmt::format("template '{}' has {}", row->first, loss));
  }
}

api::Value stored_json(const care::Tags& pairs, const std::string& key) {
  const auto at = pairs.find(key);
  auto record = api::parse_json(at == pairs.end() ? "" : at->second);
  return record.ok() ? std::move(record).value() : api::Value();
}

HookTrial trial_of(const Ledger& ledger, const care::Tags& pairs) {
  const api::Value record = stored_json(pairs, trial_key(ledger.plan.name));
  if (record["hook"].text_or_empty() != ledger.plan.vm) return {};
  return {ledger.plan.vm, record["time"].integer_or_zero(), record["ran"].boolean_or_false(),
          record["fault"].text_or_empty()};
}

// The hook would give the volumes to the cloud of this site.
void judge_clouds(const care::Estate& estate, const care::Point& point, Objections& found) {
  const care::Identity identity = care::identity_of(point);
  for (const care::Entity* const alive : estate.entities_labelled(identity.label))
    if (alive->identity.owner == identity.owner && !care::is_same(alive->identity, identity))
      found.concerns.push_back(
          fmt::format("{} cannot start in the cloud {}={}, which has a machine of that number",
                      point.entity, care::tag::cloud, alive->identity.cloud));
}

Result<std::string> objections_json(Home& home, const api::Site& site, const api::Value& question,
                                    const care::Tags& pairs, const care::Config& config) {
  const auto ledger = ledger_of(pairs, question["plan"].text_or_empty());
  if (!ledger.ok() || ledger->peer() != site.name)
    return Error(Code::not_found, fmt::format("there is no such plan with site {}", site.name));
  const map::Map& map = home.map();
  care::Estate estate = own_estate(map, config, 0);
  for (const auto& [id, row] : map.volumes)
    if (map::is_snapshot(map, id) && api::is_shown(map, id))
      estate.other_names.try_emplace(row.name);
  const std::vector<care::Point> points = points_in_question(question, site.name);
  std::vector<const care::Point*> pointers;
  Objections found;
  for (const care::Point& point : points) {
    pointers.push_back(&point);
    if (!ledger->is_home()) judge_clouds(estate, point, found);
  }
  found.obstacles = obstacles_to(estate, *ledger, pointers);
  judge_needs(map, site, question, found);
  if (!question["owners"].is_null() && !ledger->plan.vm.empty())
    judge_hook(*ledger, pairs, home.check_hook ? home.check_hook(ledger->plan.vm) : Status(),
               home.now_s(), found);
  api::Json json;
  json.begin_object();
  if (!found.untried_hook.empty()) json.put("untried", found.untried_hook);
  for (const auto& [key, list] : objection_kinds) {
    json.key(key).begin_array();
    for (size_t i = 0; i < std::min((found.*list).size(), objections_max); ++i)
      json.text((found.*list)[i].substr(0, 1000));
    json.end_array();
  }
  return json.end_object().take();
}

}  // namespace

std::string trial_key(const std::string& plan) { return "tried." + plan; }

std::pair<std::string, std::string> trial_pair(const std::string& plan, const HookTrial& trial) {
  std::string fault =
      trial.fault.substr(0, std::min(trial.fault.find('\n'), trial_fault_bytes_max));
  std::ranges::replace_if(
      fault, [](char c) { return c < ' ' || c > '~'; }, '?');
  api::Json json;
  json.begin_object().put("hook", trial.hook).key("time").number(trial.time_s);
  json.put_boolean("ran", trial.has_run).put("fault", fault);
  return {trial_key(plan), json.end_object().take()};
}

void judge_hook(const Ledger& ledger, const care::Tags& pairs, const Status& file, int64_t now_s,
                Objections& found) {
  const std::string &plan = ledger.plan.name, &hook = ledger.plan.vm;
  const HookTrial trial = trial_of(ledger, pairs);
  const api::Value test = stored_json(pairs, "tested." + plan);
  const int64_t tested_s = test["time"].integer_or_zero();
  const bool has_passed_test = test["passed"].boolean_or_false();
  if (!file.ok() && file.error().code() != Code::not_found) {
    found.concerns.push_back(file.error().message());
    return;
  }
  if (!trial.fault.empty()) {
    found.concerns.push_back(
        fmt::format("{}; repair that, and run 'sp-dr check {}' there", trial.fault, plan));
    return;
  }
  if (tested_s != 0 && !has_passed_test)
    found.remarks.push_back(
        fmt::format("the last test has failed; run 'sp-dr test {}' there", plan));
  const bool is_tried = trial.time_s != 0 && std::abs(now_s - trial.time_s) <= trial_valid_s;
  if (!is_tried)
    found.untried_hook = fmt::format(
        "the hook {} has not been tried within the last hour; run 'sp-dr check {}' there", hook,
        plan);
  // The hook may be on another computer than this session. Then it has worked before.
  if (!file.ok())
    (is_tried || has_passed_test || ledger.term.number > 1 ? found.remarks : found.concerns)
        .push_back(fmt::format(
            "the node that answers lacks the hook {}; install it, or run 'sp-dr test' where it is",
            hook));
}

std::string name_here(const Ledger& ledger, const care::Row& snapshot) {
  std::string name = care::volume_name_of(snapshot);
  const std::string& prefix = ledger.plan.prefix;
  if (name.empty() || !snapshot.tags.contains(care::tag::from)) return name;
  if (!ledger.is_home()) return prefix + name;
  return name.starts_with(prefix) && name != prefix ? name.substr(prefix.size()) : name;
}

std::vector<std::string> obstacles_to(const care::Estate& estate, const Ledger& ledger,
                                      const std::vector<const care::Point*>& points) {
  std::set<std::string> names;
  for (const auto& [name, entity] : estate.entities)
    for (const care::Row& volume : entity.volumes) names.insert(volume.name);
  std::vector<std::string> found;
  for (const care::Point* const point : points) {
    if (std::string text = machine_in_the_way(estate, ledger, *point); !text.empty()) {
      found.push_back(std::move(text));
      continue;
    }
    for (const care::Row& snapshot : point->disks()) {
      const std::string name = name_here(ledger, snapshot);
      if (name.empty()) continue;
      if (std::string wrong = api::check_name(api::NameKind::volume, name); !wrong.empty())
        found.push_back(std::move(wrong));
      else if (!names.insert(name).second || estate.other_names.contains(name))
        found.push_back(fmt::format(
            "the name {} is taken: rename that volume or snapshot, or give the plan a 'prefix'",
            name));
    }
  }
  return found;
}

Task<Result<Objections>> ask_obstacles(Caller& caller, const std::string& plan,
                                       const std::vector<const care::Entity*>& machines) {
  std::vector<std::string> questions;
  for (size_t next = 0; next < machines.size() || questions.empty();) {
    api::Json json;
    json.begin_object().put("verb", "obstacles").put("plan", plan);
    if (questions.empty()) put_needs(json, caller.home().map(), machines);
    json.key("machines").begin_object();
    for (size_t volumes = 0; next < machines.size() && volumes < volumes_per_question; ++next) {
      put_machine(json, *machines[next]);
      volumes += machines[next]->volumes.size();
    }
    questions.push_back(json.end_object().end_object().take());
  }
  return collect_objections(caller, std::move(questions));
}

Task<Result<std::string>> answer_obstacles(Home& home, api::Site site, api::Value question) {
  SP_AWAIT(const Pairs bucket, home.read_bucket(dr_bucket));
  SP_AWAIT_VALUE(const Result<care::Config> config, home.read_policies());
  if (!config.ok()) co_return Error(Code::failed, config.error().message());
  co_return objections_json(home, site, question, {bucket.begin(), bucket.end()}, *config);
}

}  // namespace sp::sites
