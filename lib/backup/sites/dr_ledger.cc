#include "backup/sites/dr_ledger.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/volumecare/sections.h"

namespace sp::sites {

namespace {

constexpr std::string_view phase_names[] = {"standby", "making",   "starting",
                                            "running", "stopping", "leaving"};
constexpr int64_t term_max = int64_t{1} << 40;
constexpr size_t members_bytes_max = 512u << 10;  // beyond it a site does not tell them
constexpr size_t detached_bytes_max = 128u << 10;
constexpr size_t policy_stores_max = 256;

Phase phase_of(const api::Value& value) {
  const auto at = std::ranges::find(phase_names, value.text_or_empty());
  return at == std::end(phase_names) ? Phase::standby
                                     : static_cast<Phase>(at - std::begin(phase_names));
}

api::Value record_in(const care::Tags& pairs, const std::string& key) {
  const auto at = pairs.find(key);
  auto value = api::parse_json(at == pairs.end() ? "" : at->second);
  return value.ok() ? std::move(value).value() : api::Value();
}

std::set<std::string> set_of_texts(const api::Value& list) {
  std::set<std::string> texts;
  for (const api::Value& text : list.elements()) texts.insert(text.text_or_empty());
  return texts;
}

void put_set(api::Json& json, const char* key, const std::set<std::string>& texts) {
  json.key(key).begin_array();
  for (const std::string& text : texts) json.text(text);
  json.end_array();
}

bool may_be_told(const std::set<std::string>& members) {
  size_t bytes = 0;
  for (const std::string& entity : members) {
    if (!api::check_name(api::NameKind::tag, care::entity_tag(entity)).empty()) return false;
    bytes += entity.size() + 3;
  }
  return bytes <= members_bytes_max;
}

void put_member_volumes(api::Json& json, const MemberVolumes& volumes) {
  api::Json all;
  all.begin_object();
  for (const auto& [key, member] : volumes) all.put(key, member);
  const std::string text = all.end_object().take();
  if (!volumes.empty() && text.size() <= members_bytes_max / 2) json.key("volumes").raw(text);
}

// A machine whose volumes are left out is started.
void put_detached(api::Json& json, const std::set<std::string>& keys) {
  if (keys.empty()) return;
  json.key("detached").begin_array();
  size_t bytes = 0;
  for (const std::string& key : keys) {
    if (!api::check_name(api::NameKind::tag, key).empty()) continue;
    bytes += key.size() + 3;
    if (bytes > detached_bytes_max) break;
    json.text(key);
  }
  json.end_array();
}

MemberVolumes member_volumes_in(const api::Value& record) {
  MemberVolumes volumes;
  for (const auto& [key, member] : record["volumes"].members())
    volumes[key] = member.text_or_empty();
  return volumes;
}

void put_policy_stores(api::Json& json, const PolicyStores& stores) {
  json.key("stores").begin_object();
  for (const auto& [policy, store] : stores) json.put(policy, store);
  json.end_object();
}

std::optional<PolicyStores> policy_stores_in(const api::Value& record) {
  if (record["stores"].is_null()) return std::nullopt;
  PolicyStores stores;
  for (const auto& [policy, store] : record["stores"].members())
    if (stores.size() < policy_stores_max && care::is_plain_name(policy) &&
        care::is_plain_name(store.text_or_empty()))
      stores[policy] = store.text_or_empty();
  return stores;
}

api::Json& put_term(api::Json& json, const Term& term) {
  json.key("term").number(term.number).put("site", term.site).put("mark", term.mark);
  return json.key("points").number(term.points);
}

Term term_of(const api::Value& value) {
  return {value["term"].integer_or_zero(), value["site"].text_or_empty(),
          value["mark"].text_or_empty().substr(0, 64), value["points"].integer_or_zero()};
}

}  // namespace

std::string_view phase_text(Phase phase) { return phase_names[static_cast<size_t>(phase)]; }

std::vector<std::string> plans_in(const care::Tags& pairs) {
  std::vector<std::string> names;
  for (const auto& [key, value] : pairs)
    if (key.starts_with("plan.")) names.push_back(key.substr(5));
  return names;
}

Result<Ledger> ledger_of(const care::Tags& pairs, const std::string& plan) {
  const auto text = pairs.find("plan." + plan);
  if (text == pairs.end())
    return Error(Code::not_found,
                 fmt::format("there is no plan {}: 'sp-dr set' makes one", care::in_quotes(plan)));
  Ledger ledger;
  SP_TRY(ledger.plan, parse_plan(plan, text->second, fmt::format("{}/{}", dr_bucket, text->first)));
  ledger.term = term_of(record_in(pairs, "term." + plan));
  const api::Value work = record_in(pairs, "work." + plan),
                   heard = record_in(pairs, "heard." + plan);
  ledger.work = {work["here"].text_or_empty(),    work["term"].integer_or_zero(),
                 phase_of(work["phase"]),         work["how"].text_or_empty(),
                 work["fenced"].text_or_empty(),  work["begun"].integer_or_zero(),
                 work["ended"].integer_or_zero(), work["points"].integer_or_zero()};
  ledger.heard = {.at_term = heard["atTerm"].integer_or_zero(),
                  .work_term = heard["workTerm"].integer_or_zero(),
                  .phase = phase_of(heard["phase"]),
                  .sum = heard["sum"].text_or_empty(),
                  .is_unconfirmed = heard["unconfirmed"].boolean_or_false(),
                  .volumes = member_volumes_in(heard),
                  .detached = set_of_texts(heard["detached"]),
                  .stores = policy_stores_in(heard)};
  if (!heard["outages"].is_null())
    ledger.heard.outages = static_cast<uint32_t>(heard["outages"].integer_or_zero());
  if (!heard["members"].is_null()) ledger.heard.members = set_of_texts(heard["members"]);
  const auto& sites = ledger.plan.sites;
  if (std::ranges::count(sites, ledger.term.site) + std::ranges::count(sites, ledger.work.here) ==
      2)
    return ledger;
  return Error(
      Code::invalid,
      fmt::format("plan {0} has no term for its sites: 'sp-dr remove {0}' and set it again", plan));
}

std::pair<std::string, std::string> term_pair(const Ledger& ledger) {
  api::Json json;
  return {"term." + ledger.plan.name,
          put_term(json.begin_object(), ledger.term).end_object().take()};
}

std::pair<std::string, std::string> work_pair(const Ledger& ledger) {
  const Work& work = ledger.work;
  api::Json json;
  json.begin_object().put("here", work.here).key("term").number(work.term);
  json.put("phase", phase_text(work.phase)).put("how", work.how).put("fenced", work.fenced);
  json.key("begun").number(work.begun_s).key("ended").number(work.ended_s);
  json.key("points").number(work.points);
  return {"work." + ledger.plan.name, json.end_object().take()};
}

std::pair<std::string, std::string> heard_pair(const Ledger& ledger) {
  const Heard& heard = ledger.heard;
  api::Json json;
  json.begin_object().key("atTerm").number(heard.at_term).key("workTerm").number(heard.work_term);
  json.put("phase", phase_text(heard.phase)).put("sum", heard.sum);
  if (heard.members) put_set(json, "members", *heard.members);
  put_member_volumes(json, heard.volumes);
  put_detached(json, heard.detached);
  if (heard.stores) put_policy_stores(json, *heard.stores);
  if (heard.outages) json.put_number("outages", *heard.outages);
  if (heard.is_unconfirmed) json.put_boolean("unconfirmed", true);
  return {"heard." + ledger.plan.name, json.end_object().take()};
}

void put_word(api::Json& json, const Ledger& ledger, const std::set<std::string>& members,
              const MemberVolumes& volumes, const std::set<std::string>& detached,
              const PolicyStores& stores) {
  put_term(json.begin_object(), ledger.term).put("sum", ledger.plan.sum);
  json.key("workTerm").number(ledger.work.term).put("phase", phase_text(ledger.work.phase));
  const bool has_them = ledger.is_at(Phase::starting) || ledger.is_at(Phase::running) ||
                        ledger.is_at(Phase::stopping);
  if (ledger.owns() && has_them && may_be_told(members)) {
    put_set(json, "members", members);
    put_member_volumes(json, volumes);
    put_detached(json, detached);
  }
  put_policy_stores(json, stores);
  json.end_object();
}

void take_word(Ledger& ledger, const api::Value& word, std::optional<uint32_t> outages) {
  const Term told = term_of(word);
  if (told.number > ledger.term.number && told.number < term_max &&
      std::ranges::count(ledger.plan.sites, told.site) == 1)
    ledger.term = told;
  const std::string sum = word["sum"].text_or_empty();
  // Until the volumes are made here, the last word of the former owner says which machines ran.
  const bool is_arriving =
      ledger.owns() && (ledger.work.term != ledger.term.number || ledger.is_at(Phase::making));
  ledger.heard = {
      .at_term = ledger.term.number,
      .work_term = word["workTerm"].integer_or_zero(),
      .phase = phase_of(word["phase"]),
      .sum = sum.substr(0, 16),
      .members = is_arriving ? std::move(ledger.heard.members) : std::nullopt,
      .outages = std::max(outages, ledger.heard.outages),
      .volumes = is_arriving ? std::move(ledger.heard.volumes) : MemberVolumes(),
      .detached = is_arriving ? std::move(ledger.heard.detached) : std::set<std::string>(),
      .stores = policy_stores_in(word)};
  std::set<std::string> members = set_of_texts(word["members"]);
  if (!word["members"].is_null() && told.number == ledger.term.number && may_be_told(members)) {
    ledger.heard.members = std::move(members);
    ledger.heard.volumes = member_volumes_in(word);
    ledger.heard.detached = set_of_texts(word["detached"]);
  }
}

}  // namespace sp::sites
