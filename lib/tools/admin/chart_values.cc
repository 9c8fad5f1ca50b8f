#include "tools/admin/chart_values.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <utility>

#include "api/calls/buckets.h"
#include "api/calls/tenants.h"
#include "api/calls/workers.h"
#include "platform/os/os_linux.h"
#include "tools/cli/api_access.h"

namespace sp::cli {

namespace {

constexpr uint64_t chart_workers_default = 256;
constexpr char chart_settings_bucket[] = "sp-settings";

using ChartValues = std::map<std::string, std::map<std::string, std::string>>;  // by section, key

// Only how the services are reached. The chart adds the section [host].
std::string config_for_pods(const Config& config) {
  Config few;
  few.cluster_name = config.cluster_name;
  few.cluster_id = config.cluster_id;
  few.key_file = "/nonexistent";
  few.api_port = config.api_port;
  for (const auto& [id, node] : config.nodes) {
    NodeConfig& shown = few.nodes[id];
    shown.id = id;
    // A worker with the host name of a node would take itself for that node.
    shown.name = fmt::format("sp-storage-node-{}", id);
    shown.address = node.address;
    shown.other_addresses = node.other_addresses;
    shown.beacon_port = node.beacon_port;
    shown.api_port = node.api_port;
    shown.stat_port = node.stat_port;
    shown.voting = node.voting;
    shown.mgmt = node.mgmt;
  }
  return show_config(few);
}

Result<std::vector<std::string>> names_of_list(Remote& remote, const std::string& call) {
  SP_TRY(const api::Value rows, remote.get(call));
  std::vector<std::string> names;
  for (const api::Value& row : rows.elements()) names.push_back(row["name"].text_or_empty());
  return names;
}

Status check_tenant_may_use(const api::Value& tenant, const ChartWish& wish) {
  std::vector<std::string> names;
  for (const api::Value& name : tenant["templates"].elements())
    names.push_back(name.text_or_empty());
  if (wish.template_name.empty() || names.empty() ||
      std::ranges::count(names, wish.template_name) != 0)
    return {};
  return Error(
      Code::refused,
      fmt::format(
          "tenant '{0}' may not use template '{1}': run 'sp-tenant update {0} --templates {2},{1}'",
          wish.tenant, wish.template_name, fmt::join(names, ",")));
}

Status have_chart_tenant(Remote& remote, const ChartWish& wish) {
  SP_TRY(auto templates, names_of_list(remote, "VolumeTemplatesList"));
  const bool is_named = !wish.template_name.empty();
  if (is_named && std::ranges::count(templates, wish.template_name) == 0)
    return Error(
        Code::not_found,
        fmt::format("template '{}' does not exist; see 'sp-template list'", wish.template_name));
  SP_TRY(const api::Value tenants, remote.get("SpTenantsList"));
  for (const api::Value& tenant : tenants.elements())
    if (tenant["name"].text_or_empty() == wish.tenant) return check_tenant_may_use(tenant, wish);
  if (wish.rotates)
    return Error(Code::not_found,
                 fmt::format("--rotate: tenant '{}' does not exist; see 'sp-tenant list', or leave "
                             "the option out to create it",
                             wish.tenant));
  SP_TRY(const auto tokens, names_of_list(remote, "SpTokensList"));
  if (std::ranges::count(tokens, wish.tenant + "-chart") != 0)
    return Error(
        Code::exists,
        fmt::format(
            "token '{}-chart' exists, but its tenant does not: give the tenant another name",
            wish.tenant));
  if (is_named) templates = {wish.template_name};
  if (templates.size() != 1)
    return Error(Code::invalid,
                 "--template: name the template of 'sp-template list' that the new tenant gets");
  api::SpTenantCreate create{.name = wish.tenant};
  create.settings.prefix = wish.tenant + '-';
  create.settings.may_set_limits = true;
  create.settings.templates.value = templates;
  SP_CHECK(remote.send(create));
  return {};
}

Status allow_chart_workers(Remote& remote, const ChartWish& wish) {
  const std::string key = api::workers_key(wish.tenant);
  const auto settings = remote.call(api::BucketList{chart_settings_bucket});
  if (!settings.ok() && settings.error().code() != Code::not_found) return settings.error();
  if (!settings.ok()) SP_CHECK(remote.send(api::BucketCreate{chart_settings_bucket}));
  if (settings.ok() && settings->pairs.contains(key) && !wish.workers_max) return {};
  const std::map<std::string, std::string> pairs{
      {key, std::to_string(wish.workers_max.value_or(chart_workers_default))}};
  SP_CHECK(remote.send(api::BucketSet{chart_settings_bucket, pairs}));
  return {};
}

// Empty if the token keeps its secret. A token of that name with other rights is an error.
Result<std::string> chart_token(Remote& remote, const api::SpTokenCreate& create, bool rotates) {
  const bool was_exist_ok = std::exchange(remote.exist_ok, true);
  const Result<api::Value> created = remote.send(create);
  remote.exist_ok = was_exist_ok;
  if (!created.ok()) return created.error();
  if (has_changed(*created)) return (*created)["token"].text_or_empty();
  if (rotates) {
    const auto rotated = remote.call(api::SpTokenRotate{.name = create.name});
    if (rotated.ok()) return rotated->token;
    if (rotated.error().code() != Code::refused) return rotated.error();
    return Error(Code::refused, rotated.error().message() +
                                    ". A chart that has the older secret then creates and attaches "
                                    "no volumes until 'helm upgrade' gives it a new one");
  }
  fmt::print(stderr,
             "sp-host: token {} exists, and is not printed. An installed chart keeps it; for a new "
             "installation, give --rotate\n",
             create.name);
  return std::string();
}

// A text of JSON is a text of YAML too.
std::string chart_values_text(const ChartValues& values, bool as_json) {
  std::string yaml;
  api::Json json;
  json.begin_object();
  for (const auto& [section, pairs] : values) {
    yaml += section + ":\n";
    json.key(section).begin_object();
    for (const auto& [key, value] : pairs) {
      yaml += fmt::format("  {}: {}\n", key, json_quoted(value));
      json.put(key, value);
    }
    json.end_object();
  }
  const std::string object = json.end_object().take();
  return as_json ? object + '\n' : yaml;
}

}  // namespace

Status ChartWish::check() const {
  if (!tenant.empty() && tenant.size() <= api::worker_tenant_bytes_max) return {};
  return Error(Code::invalid, fmt::format("TENANT: give a name of at most {} characters",
                                          api::worker_tenant_bytes_max));
}

Status print_chart_values(Remote& remote, const ChartWish& wish) {
  SP_TRY(const Config config, remote.config());
  const auto node = static_cast<NodeId>(remote.cluster_options().node.value_or(0));
  SP_TRY(const wire::TrustList trust, host_trust(config, node));
  if (trust.cluster == 0)
    return Error(Code::refused, "this computer has no trust list: run the command on a node");
  ChartValues values;
  values["cluster"] = {{"config", config_for_pods(config)}, {"trust", trust.text()}};
  if (!wish.template_name.empty()) values["storageClass"]["template"] = wish.template_name;

  SP_CHECK(have_chart_tenant(remote, wish));
  SP_CHECK(allow_chart_workers(remote, wish));
  std::map<std::string, api::SpTokenCreate> tokens;
  tokens["token"] = {.name = wish.tenant + "-chart", .role = "volumes", .tenant = wish.tenant};
  if (wish.has_shares)
    tokens["sharesToken"] = {.name = wish.tenant + "-chart-shares", .role = "operator"};
  for (const auto& [key, create] : tokens) {
    SP_TRY(const std::string secret, chart_token(remote, create, wish.rotates));
    if (!secret.empty()) values["secret"][key] = secret;
  }
  const std::string text = chart_values_text(values, remote.output.format == Format::json);
  if (std::fputs(text.c_str(), stdout) >= 0 && std::fflush(stdout) == 0) return {};
  return os::system_error("the values are lost, so repeat the command with --rotate: write", errno);
}

}  // namespace sp::cli
