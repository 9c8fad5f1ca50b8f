#include "backup/sites/dr_plan.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/volumecare/identity.h"
#include "backup/volumecare/sections.h"
#include "platform/base/bytes.h"
#include "platform/base/checksum.h"

namespace sp::sites {

namespace {

bool is_tag_pair(std::string_view text) {
  const size_t equals = text.find('=');
  return equals != std::string_view::npos &&
         api::check_name(api::NameKind::tag, text.substr(0, equals)).empty() &&
         api::check_name(api::NameKind::tag, text.substr(equals + 1)).empty();
}

bool is_selector(std::string_view word) {
  if (word.starts_with("volume:"))
    return api::check_name(api::NameKind::volume, word.substr(7)).empty();
  if (word.starts_with("tag:")) return is_tag_pair(word.substr(4));
  for (size_t plus = 0; (plus = word.find('+')) != std::string_view::npos;
       word.remove_prefix(plus + 1))
    if (!is_tag_pair(word.substr(0, plus))) return false;
  return is_tag_pair(word);
}

// No command, and no path: whoever may write to the store must not get a shell by that.
std::string read_hook(care::Keys& keys, const char* key) {
  std::string name = keys.text(key).value_or("");
  if (!name.empty() && (name[0] == '.' || !api::check_name(api::NameKind::tag, name).empty()))
    keys.fault(key, care::in_quotes(name) +
                        " is not the name of a program in the folder dr/ "
                        "beside sp.toml: put it there, and give its name alone");
  return name;
}

void read_plan_groups(care::Keys& keys, DrPlan& plan) {
  const std::vector<care::Entry> entries = keys.with_prefix("group.");
  plan.groups = keys.words("start");
  const bool ordered = !plan.groups.empty();
  if (entries.empty()) keys.fault("group.NAME", "the plan needs a line that names machines");
  for (const care::Entry& entry : entries) {
    const std::string key = "group." + entry.key;
    if (!ordered) plan.groups.push_back(entry.key);
    const auto place = std::ranges::find(plan.groups, entry.key);
    if (!care::is_plain_name(entry.key)) keys.fault(key, "that is not the name of a group");
    if (place == plan.groups.end()) keys.fault(key, "'start' does not name this group");
    if (care::words_of(entry.value).empty()) keys.fault(key, "it names no machine");
    for (const std::string& word : care::words_of(entry.value)) {
      if (!is_selector(word))
        keys.fault(key,
                   care::in_quotes(word) + " is not like cvm=UUID, tag:NAME=VALUE or volume:NAME");
      else if (!plan.selectors.emplace(word, place - plan.groups.begin()).second)
        keys.fault(key, care::in_quotes(word) + " is named twice");
    }
  }
  for (const std::string& group : plan.groups) {
    if (std::ranges::find(entries, group, &care::Entry::key) == entries.end())
      keys.fault("start", "there is no line group." + group);
    if (std::ranges::count(plan.groups, group) > 1) keys.fault("start", group + " is named twice");
  }
}

DrPlan read_plan(const care::Section& section, care::Faults& faults) {
  care::Keys keys(section, faults);
  DrPlan plan{.name = section.name};
  const std::vector<std::string> sites = keys.words("sites");
  if (sites.size() == 2 && sites[0] != sites[1] && std::ranges::all_of(sites, care::is_plain_name))
    plan.sites = {sites[0], sites[1]};
  else
    keys.fault("sites", "name two sites: where it runs, and where it may");
  plan.objective_s = keys.seconds("objective", 1).value_or(plan.objective_s);
  plan.test_every_s = keys.seconds("test-every", 1).value_or(0);
  plan.hook_timeout_s = keys.seconds("hook-timeout", 1).value_or(plan.hook_timeout_s);
  plan.at_once = keys.number("at-once", 1, hook_calls_max);
  plan.fence = read_hook(keys, "fence");
  plan.vm = read_hook(keys, "vm");
  plan.prefix = keys.text("prefix").value_or("");
  if (!api::check_name(api::NameKind::volume, plan.prefix + "x").empty())
    keys.fault("prefix", "no name of a volume can begin with " + care::in_quotes(plan.prefix));
  read_plan_groups(keys, plan);
  keys.finish();
  std::string said =
      fmt::format("{} {} {}", fmt::join(plan.sites, " "), plan.prefix, fmt::join(plan.groups, " "));
  for (const auto& [selector, group] : plan.selectors)
    said += fmt::format(" {} {}", selector, group);
  plan.sum = fmt::format("{:016x}", crc64(as_bytes(said)));
  return plan;
}

}  // namespace

Result<DrPlan> parse_plan(const std::string& name, std::string_view text, std::string_view file) {
  if (!care::is_plain_name(name))
    return Error(Code::invalid, care::in_quotes(name) +
                                    " is not the name of a plan: letters, "
                                    "digits, '_' and '-', at most 64");
  care::Faults faults;
  std::optional<DrPlan> plan;
  for (const care::Section& section : care::parse_sections(text, faults)) {
    if (section.kind == "plan" && section.name == name)
      plan = read_plan(section, faults);
    else
      faults.add(section.line, fmt::format("{} does not belong here: the file has [plan:{}] alone",
                                           care::in_quotes(section.title()), name));
  }
  if (!plan && faults.empty()) faults.add(0, fmt::format("it has no section [plan:{}]", name));
  SP_CHECK(faults.status(file));
  return std::move(*plan);
}

std::vector<std::string> selectors_of(const DrPlan& plan, const std::string& entity,
                                      std::span<const care::Row> rows) {
  std::vector<std::string> found;
  const auto look_for = [&](std::string selector) {
    if (plan.selectors.contains(selector)) found.push_back(std::move(selector));
  };
  look_for(entity);
  for (const care::Row& row : rows) {
    if (care::is_definition(row)) continue;
    const std::string name =
        row.tags.contains(care::tag::slot) ? care::volume_name_of(row) : row.name;
    look_for("volume:" + name);
    // Version 0.2.0 took the volumes of an OpenStack instance for single ones.
    if (entity.starts_with("osvm="))
      look_for(fmt::format("volume={}", row.tags.contains(care::tag::slot)
                                            ? row.tag(care::tag::volume)
                                            : care::key_of(row)));
    for (std::string& other : care::names_for(entity, row))
      if (other != entity) look_for(std::move(other));
    if (const std::string_view cloud = row.tag(care::tag::home_cloud); !cloud.empty())
      look_for(fmt::format("tag:{}={}", care::tag::cloud, cloud));
    if (!plan.prefix.empty() && name.starts_with(plan.prefix) &&
        row.tag(care::tag::plan) == plan.name)
      look_for("volume:" + name.substr(plan.prefix.size()));
    for (const auto& [key, value] : row.tags) look_for(fmt::format("tag:{}={}", key, value));
  }
  return found;
}

std::optional<size_t> group_of(const DrPlan& plan, const std::string& entity,
                               std::span<const care::Row> rows) {
  std::optional<size_t> first;
  for (const std::string& selector : selectors_of(plan, entity, rows))
    first = std::min(first.value_or(SIZE_MAX), plan.selectors.at(selector));
  return first;
}

}  // namespace sp::sites
