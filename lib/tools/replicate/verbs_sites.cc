// Keys and the sections of sites: what needs no other site.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/buckets.h"
#include "backup/sites/home.h"
#include "backup/volumecare/store_config.h"
#include "backup/volumecare/times.h"
#include "tools/cli/nearest_word.h"
#include "tools/cli/text_file.h"
#include "tools/replicate/ssh.h"
#include "tools/replicate/verbs.h"

namespace sp::station {

namespace {

using api::Bucket;

Result<Bucket> read_bucket(cli::Remote& remote, const std::string& name) {
  auto bucket = remote.call(api::BucketList{name});
  if (!bucket.ok() && bucket.error().code() == Code::not_found) return Bucket();
  return bucket;
}

// One that was spoilt by hand locks nobody else out, and can be set anew.
api::Sites sound_sites(cli::Remote& remote, const sites::Pairs& pairs,
                       const std::string& but = "") {
  api::Sites all;
  for (const auto& [name, text] : pairs) {
    if (name == but) continue;
    auto one = api::parse_site(name, text, fmt::format("{}/{}", api::sites_bucket, name));
    if (one.ok())
      all.emplace(name, std::move(one).value());
    else
      remote.failed(one.error());
  }
  return all;
}

Error no_site(const std::string& name) {
  return {Code::not_found,
          fmt::format("there is no site {}: see 'sp-replicate site list'", care::in_quotes(name))};
}

Status check_is_no_store(cli::Remote& remote, const std::string& name, Code code) {
  SP_TRY(const Bucket stores, read_bucket(remote, care::stores_bucket));
  if (!stores.pairs.contains(name)) return {};
  return Error(code, fmt::format("{0} is a store, not a site: see 'sp-backup status {0}'", name));
}

Status store_site(cli::Remote& remote, const Values& v, const Bucket& read,
                  const std::string& text) {
  remote.dry_run = v.dry_run;
  const bool is_new = read.version == 0 && remote.call(api::BucketCreate{api::sites_bucket}).ok();
  const sites::Pairs section{{v.site, text}};
  // A dry run cannot check keys without their bucket.
  if (!is_new || !v.dry_run)
    SP_CHECK(remote.call(api::BucketSet{api::sites_bucket, section, read.version}));
  const bool changes = !read.pairs.contains(v.site) || read.pairs.at(v.site) != text;
  const char* const what = text.empty() ? "removed" : "set";
  if (remote.output.format == cli::Format::json)
    fmt::print("{{\"site\":\"{}\",\"{}\":{},{}}}\n", v.site, what, !v.dry_run,
               cli::outcome_members(changes, v.dry_run));
  else
    fmt::print("site {} {}{}\n", v.site, v.dry_run ? "would be " : "", what);
  return {};
}

Status set_site(cli::Remote& remote, const Values& v) {
  SP_TRY(const std::string text, cli::read_piped_text(v.file));
  SP_TRY(const api::Site parsed, api::parse_site(v.site, text, v.file));
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const Bucket bucket, read_bucket(remote, api::sites_bucket));
  SP_CHECK(check_is_no_store(remote, v.site, Code::exists));
  SP_CHECK(api::check_among(parsed, sound_sites(remote, bucket.pairs, v.site),
                            api::location_id(config.cluster_id)));
  if (!parsed.template_name.empty())
    SP_CHECK(remote.get("VolumeTemplateDescribe/" + parsed.template_name));
  if (parsed.min_delete_delay_s > 0 && parsed.min_delete_delay_s < 3600)
    fmt::print(stderr,
               "sp-replicate: min-delete-delay is only {}: 'm' means minutes, so write months in "
               "days, like 180d\n",
               care::age_text(parsed.min_delete_delay_s));
  return store_site(remote, v, bucket, care::text_of(parsed.section));
}

Status remove_site(cli::Remote& remote, const Values& v, const Bucket& sites) {
  SP_TRY(Bucket policies, read_bucket(remote, care::config_bucket));
  const auto config = care::parse_config(policies.pairs[care::config_key], "config");
  SP_CHECK(store_site(remote, v, sites, ""));
  if (!config.ok()) return {};
  for (const auto& [name, policy] : config->policies)
    if (std::ranges::count(policy.remotes, v.site) != 0)
      fmt::print(stderr,
                 "sp-replicate: policy {} still sends to {}, and its points get no copy: change it "
                 "by 'sp-vcctl config edit'\n",
                 name, v.site);
  return {};
}

Status list_sites(cli::Remote& remote, const sites::Pairs& pairs) {
  SP_TRY(Bucket states, read_bucket(remote, state_bucket));
  cli::Table table({{"name", "SITE"},
                    {"id", "ID"},
                    {"address", "ADDRESS"},
                    {"accept", "ACCEPT"},
                    {"heard", "HEARD"},
                    {"error", "LAST_ERROR"}});
  for (const auto& [name, one] : sound_sites(remote, pairs)) {
    const auto parsed = api::parse_json(states.pairs[name]);
    const api::Value state = parsed.ok() ? *parsed : api::Value();
    const int64_t heard_s = state["heard"].integer_or_zero();
    table.add(
        {name, one.id,
         one.via.empty() ? fmt::format("{}", fmt::join(one.addresses, ",")) : "via:" + one.via,
         fmt::format("{}", fmt::join(one.accept, ",")),
         heard_s == 0 ? "" : care::time_text(heard_s), state["error"].text_or_empty()});
  }
  table.print(remote.output);
  return {};
}

void print_section(cli::Remote& remote, const care::Section& section) {
  if (remote.output.format != cli::Format::json) return fmt::print("{}", care::text_of(section));
  api::Json json;
  json.begin_object().put("name", section.name);
  for (const care::Entry& entry : section.entries) json.put(entry.key, entry.value);
  fmt::print("{}\n", json.end_object().take());
}

}  // namespace

Status check_site_words(const Values& v) {
  const bool has_site = !v.site.empty(), has_file = !v.file.empty();
  const bool good = v.action == "list" ? !has_site
                    : v.action == "set"
                        ? has_file
                        : (v.action == "show" || v.action == "remove") && has_site && !has_file;
  const std::vector<std::string> actions{"list", "show", "set", "remove"};
  const bool is_known = std::ranges::count(actions, v.action) > 0;
  if (!good)
    return Error(Code::invalid, "give list, show SITE, set SITE FILE, or remove SITE" +
                                    (is_known ? "" : cli::did_you_mean(v.action, actions)));
  if (v.action == "remove" && !v.yes && !v.dry_run)
    return Error(Code::invalid,
                 "nothing goes to that site or comes from it afterwards: give --yes");
  return {};
}

Status key(cli::Remote& remote, const Values& v) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const std::string host_key, own_host_key(v.file));
  SP_TRY(const std::string own, own_public_key(config));
  care::Section section{.kind = "site", .name = v.site.empty() ? config.cluster_name : v.site};
  section.entries = {{"id", api::location_id(config.cluster_id)}, {"key", own}};
  if (!host_key.empty()) section.entries.push_back({"host-key", host_key});
  print_section(remote, section);
  return {};
}

Status site(cli::Remote& remote, const Values& v) {
  if (v.action == "set") return set_site(remote, v);
  SP_TRY(const Bucket bucket, read_bucket(remote, api::sites_bucket));
  if (v.action == "list") return list_sites(remote, bucket.pairs);
  if (!bucket.pairs.contains(v.site)) return no_site(v.site);
  if (v.action == "remove") return remove_site(remote, v, bucket);
  SP_TRY(const api::Site one, api::parse_site(v.site, bucket.pairs.at(v.site), v.site));
  print_section(remote, one.section);
  return {};
}

Status print_authorized_keys(cli::Remote& remote, const Values&) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  SP_TRY(const Bucket bucket, read_bucket(remote, api::sites_bucket));
  SP_TRY(const std::string lines,
         authorized_keys(config, node.id, sound_sites(remote, bucket.pairs)));
  fmt::print("{}", lines);
  return {};
}

Result<std::vector<std::string>> sites_meant(cli::Remote& remote, const Values& v) {
  SP_TRY(const Bucket bucket, read_bucket(remote, api::sites_bucket));
  if (!v.site.empty()) {
    if (bucket.pairs.contains(v.site)) return std::vector<std::string>{v.site};
    SP_CHECK(check_is_no_store(remote, v.site, Code::not_found));
    return no_site(v.site);
  }
  std::vector<std::string> names;
  for (const auto& [name, one] : sound_sites(remote, bucket.pairs))
    if (one.can_be_called()) names.push_back(name);
  if (!names.empty()) return names;
  return Error(Code::not_found, "no site can be called: 'sp-replicate site set' makes one");
}

Result<bool> is_to_work(cli::Remote& remote, const Values& v) {
  if (!v.if_active) return true;
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  SP_TRY(const api::Value services, remote.get("ServicesList"));
  for (const auto& [id, service] : services["mgmt"].members())
    if (service["active"].boolean_or_false()) return service["nodeId"].integer_or_zero() == node.id;
  return false;
}

void keep_first(cli::Remote& remote, Status& first, const Status& next) {
  if (first.ok())
    first = next;
  else if (!next.ok())
    remote.failed(next.error());
}

}  // namespace sp::station
