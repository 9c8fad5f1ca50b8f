// sp-vcctl config show | edit | check | set.
#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/coverage.h"
#include "backup/volumecare/forecast.h"
#include "backup/volumecare/sections.h"
#include "tools/cli/nearest_word.h"
#include "tools/cli/text_file.h"
#include "tools/vcctl/files.h"
#include "tools/vcctl/guarded_hooks.h"
#include "tools/vcctl/verbs.h"

namespace sp::vcctl {

namespace {

constexpr char first_text[] = R"(; The policies of VolumeCare: see sp-vcctl(8).
[format]
version = 1.0

[volumecare]
mode = normal

; For volumes with the tag vc-policy=standard, or of a template that names it below.
[policy:standard]
every = 1h
hourly = 24
daily = 7
weekly = 4
after-delete = 30d

[template:*]
policy = no
)";

Result<std::string> stored_text(const Bucket& stored) {
  std::string text = stored.value(care::config_key);
  if (!text.empty()) return text;
  return Error(Code::not_found, "there are no policies yet: write them by 'sp-vcctl config edit'");
}

// What all buckets hold once `text` is stored.
Result<uint64_t> store_bytes_with(Cluster& cluster, const std::string& text) {
  SP_TRY(const api::Value list, cluster.get("KV"));
  uint64_t bytes = text.size();
  for (const auto& [name, version] : list["buckets"].members()) {
    SP_TRY(const Bucket bucket, cluster.read(api::path_part(name)));
    for (const auto& [key, value] : bucket.pairs)
      if (name != care::config_bucket || key != care::config_key)
        bytes += key.size() + value.size();
  }
  return bytes;
}

// What is no fault of the file, and is hardly meant.
Result<std::vector<std::string>> warnings_of(Cluster& cluster, const keeper::View& view) {
  const care::Estate& estate = view.estate;
  SP_TRY(const api::Value templates, cluster.get("VolumeTemplatesList"));
  std::vector<std::string> warnings = care::doubts_of(estate.config);
  for (const auto& pair : estate.config.templates) {
    const auto is_it = [&](const api::Value& row) {
      return row["name"].text_or_empty() == pair.first;
    };
    if (pair.first != "*" && std::ranges::none_of(templates.elements(), is_it))
      warnings.push_back(fmt::format("there is no template {}", care::in_quotes(pair.first)));
  }
  for (const auto& [name, policy] : estate.config.policies)
    for (const std::string& site : policy.remotes)
      if (!estate.delays_s.contains(site))
        warnings.push_back(fmt::format(
            "policy {0} sends to {1}, which is no site yet: sp-replicate site set {1} FILE, or "
            "sp-backup store set {1} FILE",
            name, site));
  for (const care::Problem& problem : care::problems_of(estate))
    warnings.push_back(care::shown_entity(estate, problem.entity) + ": " + problem.text);
  for (const care::Problem& lapse : care::lapses_of(estate))
    warnings.push_back(care::shown_entity(estate, lapse.entity) + ": " + lapse.text);
  const care::Pruning pruning = care::plan_pruning(estate, view.now);
  if (pruning.unusual != 0)
    warnings.push_back(fmt::format(
        "these policies leave {} of {} points over{}", pruning.deletions.size(), pruning.points,
        pruning.braked ? ", so many that only 'sp-vcctl run --yes' deletes them"
                       : ", which the next run deletes"));
  return warnings;
}

// Of the keys tier and freeze.
Status add_missing_targets(Cluster& cluster, const care::Config& config,
                           std::vector<std::string>& warnings) {
  SP_TRY(const api::Value templates, cluster.get("VolumeTemplatesList"));
  for (const auto& [name, policy] : config.policies) {
    const auto is_tier = [&tier = policy.tier](const api::Value& row) {
      return row["name"].text_or_empty() == tier;
    };
    if (!policy.tier.empty() && std::ranges::none_of(templates.elements(), is_tier))
      warnings.push_back(fmt::format("policy {} moves points to {}, which is no template yet", name,
                                     care::in_quotes(policy.tier)));
    for (const auto& [kind, hook] :
         {std::pair{"freeze", policy.freeze}, std::pair{"definition", policy.definition}}) {
      if (hook.empty()) continue;
      if (const auto path = GuardedHooks(cluster.remote()).find(hook); !path.ok())
        warnings.push_back(fmt::format("policy {}: its {} hook {}: each management node needs it",
                                       name, kind, path.error().message()));
    }
  }
  return {};
}

struct Checked {
  std::vector<care::Demand> demands;
  std::vector<std::string> warnings;
};

Result<Checked> check_text(Cluster& cluster, const std::string& text, const std::string& file) {
  SP_TRY(care::Config parsed, care::parse_config(text, file));
  SP_TRY(const keeper::View view, cluster.look(std::move(parsed)));
  SP_TRY(const uint64_t store_bytes, store_bytes_with(cluster, text));
  Checked checked{care::demands_of(view.estate, store_bytes)};
  SP_TRY(checked.warnings, warnings_of(cluster, view));
  SP_CHECK(add_missing_targets(cluster, view.estate.config, checked.warnings));
  for (const care::Demand& demand : checked.demands)
    if (demand.near() && !demand.exceeded())
      checked.warnings.push_back(fmt::format("there will be {} {}, near the limit of {}",
                                             demand.needed, demand.text, demand.limit));
  for (const std::string& warning : checked.warnings) warn(warning);
  return checked;
}

Status within_limits(const Checked& checked) {
  std::string text;
  for (const care::Demand& demand : checked.demands)
    if (demand.exceeded())
      text += fmt::format("there would be {} {}, and the limit is {}\n", demand.needed, demand.text,
                          demand.limit);
  if (text.empty()) return {};
  return Error(Code::refused, text + "keep fewer points, or store it all the same with --force");
}

Status show_config(Cluster& cluster, const Bucket& stored) {
  SP_TRY(const std::string text, stored_text(stored));
  api::Json json;
  json.begin_object().put_number("version", stored.version).put("text", text).end_object();
  fmt::print("{}", wants_json(cluster) ? json.take() + "\n" : text);
  return {};
}

Status check_config(Cluster& cluster, const std::string& text, const std::string& file) {
  SP_TRY(const Checked checked, check_text(cluster, text, file));
  cli::Table table({{"limit", "LIMIT"}, {"needed", "NEEDED"}, {"most", "MOST"}, {"what", "WHAT"}});
  for (const care::Demand& demand : checked.demands)
    table.add({demand.what, demand.needed, demand.limit, demand.text});
  table.print(cluster.remote().output);
  return within_limits(checked);
}

Status store_config(Cluster& cluster, const Values& v, const Bucket& stored,
                    const std::string& text, const std::string& file) {
  SP_TRY(const Checked checked, check_text(cluster, text, file));
  if (!v.force) SP_CHECK(within_limits(checked));
  const bool differs = text != stored.value(care::config_key);
  Status written;
  if (v.if_version && *v.if_version != stored.version)
    written = Error(Code::stale, "");
  else if (differs)
    written = cluster.write(care::config_bucket, stored, {{care::config_key, text}});
  if (!written.ok() && written.error().code() == Code::stale)
    return Error(Code::stale,
                 "somebody else has changed the policies meanwhile: nothing is stored; "
                 "see 'sp-vcctl config show'");
  SP_CHECK(written);
  if (wants_json(cluster))
    fmt::print("{{\"stored\":{},{}}}\n", differs && !v.dry_run,
               cli::outcome_members(differs, v.dry_run));
  else
    fmt::print("{}\n", !differs    ? "the policies are unchanged"
                       : v.dry_run ? "would do: policies stored"
                                   : "policies stored");
  return {};
}

Status edit_config(Cluster& cluster, const Values& v, const Bucket& stored) {
  const auto before = stored_text(stored);
  SP_TRY(const std::string path, edited_file(before.ok() ? *before : first_text));
  SP_TRY(const std::string text, cli::read_piped_text(path));
  const Status status = store_config(cluster, v, stored, text, path);
  if (!status.ok())
    return Error(status.error().code(),
                 fmt::format("{0}\nyour text is kept in {1}: 'sp-vcctl config set {1}' stores it",
                             status.error().message(), path));
  remove_file(path);
  return {};
}

}  // namespace

Status check_config_words(const Values& v) {
  const bool stores = v.action == "set" || v.action == "edit";
  if (!stores && v.action != "show" && v.action != "check")
    return Error(Code::invalid, care::in_quotes(v.action) +
                                    " is not one of show, edit, check, set" +
                                    cli::did_you_mean(v.action, {"show", "edit", "check", "set"}));
  if (v.action == "set" && v.file.empty())
    return Error(Code::invalid, "set needs a FILE; - is standard input");
  if ((v.action == "show" || v.action == "edit") && !v.file.empty())
    return Error(Code::invalid, v.action + " takes no FILE");
  if (!stores && (v.force || v.if_version))
    return Error(Code::invalid, "--force and --if-version go with set and edit");
  return {};
}

Status config(Cluster& cluster, const Values& v) {
  std::string text;
  if (!v.file.empty()) {  // its faults are told without a cluster
    SP_TRY(text, cli::read_piped_text(v.file));
    SP_CHECK(care::parse_config(text, v.file));
  }
  SP_TRY(const Bucket stored, cluster.read(care::config_bucket));
  if (v.action == "show") return show_config(cluster, stored);
  if (v.action == "edit") return edit_config(cluster, v, stored);
  if (v.action == "set") return store_config(cluster, v, stored, text, v.file);
  if (!v.file.empty()) return check_config(cluster, text, v.file);
  SP_TRY(text, stored_text(stored));
  return check_config(cluster, text, "config");
}

}  // namespace sp::vcctl
