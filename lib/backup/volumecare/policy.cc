#include "backup/volumecare/policy.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/volumecare/sections.h"
#include "backup/volumecare/times.h"

namespace sp::care {

namespace {

constexpr int64_t every_s_min = 300;
constexpr int64_t tier_after_s_default = 86400;
// An intruder can write policies too, and fill the disks with locked points.
constexpr int64_t locked_s_min = 60, locked_s_max = 366 * 86400;
constexpr int64_t freeze_timeout_s_max = 120;  // TimeoutStopSec of sp-vcctl.service relies on it
constexpr uint64_t kept_max = 100'000;
constexpr std::array<const char*, 5> period_keys = {"hourly", "daily", "weekly", "monthly",
                                                    "yearly"};

bool sends(const Config& config) { return config.mode.starts_with("primary"); }

bool is_tag_name(std::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) {
    return c == '.' || c == ':' || c == '-' || is_plain_name({&c, 1});
  });
}

// `others`: when the section does not say.
std::vector<std::string> read_remotes(Keys& keys, const Config& config,
                                      const std::vector<std::string>& others) {
  const auto text = keys.text("remote");
  if (!text) return others;
  if (*text == "no") return {};
  auto sites = words_of(*text);
  for (const std::string& site : sites)
    if (!is_plain_name(site)) keys.fault("remote", in_quotes(site) + " is not the name of a site");
  if (!sends(config))
    keys.fault("remote", fmt::format("mode {} sends nothing: write 'mode = primary' or "
                                     "'mode = primary_backup' in [volumecare]",
                                     config.mode));
  std::sort(sites.begin(), sites.end());
  sites.erase(std::unique(sites.begin(), sites.end()), sites.end());
  return sites;
}

void read_groups(Keys& keys, Config& config) {
  const auto text = keys.text("groups");
  if (!text) return;
  config.groups = words_of(*text);
  for (const std::string& group : config.groups) {
    for (size_t at = 0; at <= group.size();) {
      const size_t end = std::min(group.find('+', at), group.size());
      const std::string name = group.substr(at, end - at);
      if (!is_tag_name(name) || name == "volume" || name.starts_with("sp-") ||
          name.starts_with("vc-"))
        keys.fault("groups", in_quotes(name) + " cannot be a tag that names machines");
      at = end + 1;
    }
  }
}

// Returns the sites that policies send to unless they say otherwise.
std::vector<std::string> read_general(Keys& keys, Config& config) {
  const auto mode = keys.one_of("mode", "normal primary backup multi_backup primary_backup");
  // A mode that is misspelt is one fault, not one more for each 'remote'.
  config.mode = mode.value_or(keys.words("mode").empty() ? "normal" : "primary");
  if (mode && sends(config)) keys.require("remote");
  read_groups(keys, config);
  config.id_tag = keys.text("id_tag").value_or("");
  if (!config.id_tag.empty() && !is_tag_name(config.id_tag))
    keys.fault("id_tag", in_quotes(config.id_tag) + " is not the name of a tag");
  config.pace = static_cast<uint32_t>(keys.number("pace", 1, 1000).value_or(config.pace));
  return read_remotes(keys, config, {});
}

Rules read_rules(Keys& keys, const std::string& prefix, Rules rules) {
  const auto read = [&](const char* key, uint32_t& count) {
    count = static_cast<uint32_t>(keys.number(prefix + key, 0, kept_max).value_or(count));
  };
  read("last", rules.last);
  for (size_t i = 0; i < period_keys.size(); ++i) read(period_keys[i], rules.periods[i]);
  return rules;
}

void read_tier(Keys& keys, Policy& policy) {
  policy.tier = keys.text("tier").value_or("");
  const auto after_s = keys.seconds("tier-after");
  if (policy.tier.empty()) {
    if (after_s) keys.fault("tier-after", "add 'tier = TEMPLATE', which says where points go");
    return;
  }
  if (!api::check_name(api::NameKind::template_, policy.tier).empty())
    keys.fault("tier", in_quotes(policy.tier) + " is not the name of a template");
  policy.tier_after_s = after_s.value_or(std::max(tier_after_s_default, policy.locked_s));
  if (policy.tier_after_s < policy.locked_s)
    keys.fault("tier-after", "a locked point cannot move: give at least the time of 'locked'");
}

std::string read_hook_name(Keys& keys, const char* key) {
  std::string name = keys.text(key).value_or("");
  if (!name.empty() && !is_hook_name(name))
    keys.fault(key, in_quotes(name) +
                        " is not the name of a program in the directory freeze/ beside "
                        "sp.toml: put it there, and give its name alone");
  return name;
}

void read_freeze(Keys& keys, Policy& policy) {
  policy.freeze = read_hook_name(keys, "freeze");
  const auto timeout_s = keys.seconds("freeze-timeout", 1);
  if (policy.freeze.empty()) {
    if (timeout_s) keys.fault("freeze-timeout", "add 'freeze = NAME', which names the hook");
    return;
  }
  if (timeout_s > freeze_timeout_s_max)
    keys.fault("freeze-timeout", "at most 2m, because the virtual machine hangs meanwhile");
  policy.freeze_timeout_s = timeout_s.value_or(freeze_timeout_s_default);
}

Policy read_policy(Keys& keys, const Config& config, const std::vector<std::string>& remotes) {
  Policy policy;
  if (keys.one_of("mode", "keep no") == "no") return policy;
  keys.require("every");
  policy.every_s = keys.seconds("every", every_s_min).value_or(every_s_min);
  policy.keep = read_rules(keys, "", {});
  policy.remote_keep = read_rules(keys, "remote.", policy.keep);
  const auto given = [&](const char* key) { return !keys.words(key).empty(); };
  if (!given("last") && std::none_of(period_keys.begin(), period_keys.end(), given))
    keys.fault("last",
               "no rule says what is kept: add last, hourly, daily, weekly, monthly or yearly");
  policy.remotes = read_remotes(keys, config, remotes);
  policy.objective_s = keys.seconds("objective", policy.every_s).value_or(2 * policy.every_s);
  policy.after_delete_s = keys.seconds("after-delete");
  policy.remote_after_delete_s = keys.seconds("remote.after-delete");
  policy.locked_s = keys.seconds("locked").value_or(0);
  if (policy.locked_s != 0 && (policy.locked_s < locked_s_min || policy.locked_s > locked_s_max))
    keys.fault("locked", "give 1m to 366d, or 0 for no lock");
  read_tier(keys, policy);
  read_freeze(keys, policy);
  policy.definition = read_hook_name(keys, "definition");
  return policy;
}

void read_template(Keys& keys, const std::string& name, Config& config) {
  keys.require("policy");
  const auto policy = keys.text("policy");
  if (!policy) return;
  if (config.find(*policy) == nullptr)
    keys.fault("policy", "no [policy:NAME] is called " + in_quotes(*policy));
  config.templates.emplace(name, *policy);
}

// What is wrong with its title; empty: nothing.
std::string wrong_title(const Section& section) {
  const std::string title = in_quotes(section.title());
  if (section.kind == "format" || section.kind == "volumecare")
    return section.name.empty() ? "" : fmt::format("{}: write [{}]", title, section.kind);
  if (section.kind != "policy" && section.kind != "template")
    return title + " is not one of [format], [volumecare], [policy:NAME], [template:NAME]";
  if (section.name.empty()) return fmt::format("{} needs a name: [{}:NAME]", title, section.kind);
  if (section.kind == "policy" && !is_plain_name(section.name))
    return title + ": a name has letters, digits, '_' and '-', at most 64";
  return "";
}

}  // namespace

const Policy* Config::find(std::string_view policy) const {
  const auto at = policies.find(policy);
  return at == policies.end() ? nullptr : &at->second;
}

Result<Config> parse_config(std::string_view text, std::string_view file) {
  Faults faults;
  const std::vector<Section> sections = parse_sections(text, faults);
  if (sections.empty() && faults.empty()) faults.add(0, "it has no section: see sp-vcctl(8)");
  const auto each = [&](std::string_view kind, auto read) {
    for (const Section& section : sections) {
      if (section.kind != kind || !wrong_title(section).empty()) continue;
      Keys keys(section, faults);
      read(keys, section);
      keys.finish();
    }
  };
  for (const Section& section : sections)
    if (auto wrong = wrong_title(section); !wrong.empty()) faults.add(section.line, wrong);
  Config config;
  std::vector<std::string> remotes;
  each("format", [](Keys& keys, const Section&) { keys.one_of("version", "1.0"); });
  each("volumecare", [&](Keys& keys, const Section&) { remotes = read_general(keys, config); });
  each("policy", [&](Keys& keys, const Section& section) {
    const Policy policy = read_policy(keys, config, remotes);
    if (section.name == no_policy && policy.every_s != 0)
      faults.add(section.line, "the policy 'no' takes no points: choose another name");
    config.policies.emplace(section.name, policy);
  });
  each("template",
       [&](Keys& keys, const Section& section) { read_template(keys, section.name, config); });
  SP_CHECK(faults.status(file));
  return config;
}

bool is_hook_name(std::string_view name) {
  std::string plain(name);
  std::ranges::replace(plain, '.', '_');
  return is_plain_name(plain) && name[0] != '.';
}

std::vector<std::string> doubts_of(const Config& config) {
  constexpr int64_t short_s = 3600;
  std::vector<std::string> doubts;
  for (const auto& pair : config.policies) {
    const Policy& policy = pair.second;
    if (policy.every_s == 0) continue;
    const auto doubt = [&](const std::string& text) {
      doubts.push_back(fmt::format("[policy:{}]: {}", pair.first, text));
    };
    if (policy.keep == Rules())
      doubt("its rules keep only the newest point: 0 means none, not all");
    else if (policy.remote_keep == Rules())
      doubt("its remote rules keep only the newest point: 0 means none, not all");
    if (policy.locked_s != 0 && policy.locked_s <= policy.every_s)
      doubt(fmt::format("locked is only {}, so at times no point is locked: give more than 'every'",
                        age_text(policy.locked_s)));
    for (const auto& [key, span_s] : {std::pair{"after-delete", policy.after_delete_s},
                                      {"remote.after-delete", policy.remote_after_delete_s}}) {
      if (span_s == 0)
        doubt(
            fmt::format("{} = 0 deletes the points of a deleted machine at once: take the line "
                        "out to keep them",
                        key));
      else if (span_s && *span_s < short_s)
        doubt(fmt::format("{} is only {}: 'm' means minutes, so write months in days, like 180d",
                          key, age_text(*span_s)));
    }
  }
  return doubts;
}

}  // namespace sp::care
