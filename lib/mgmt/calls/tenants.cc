// Calls about tenants.
#include "mgmt/calls/tenants.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/calls/tenants.h"
#include "api/calls/workers.h"
#include "cluster/map/owner.h"
#include "mgmt/calls/existing.h"
#include "mgmt/calls/machine_checks.h"
#include "mgmt/calls/owners.h"
#include "mgmt/calls/target_steps.h"
#include "mgmt/planning/machines.h"
#include "mgmt/planning/settings.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/planning/views.h"
#include "mgmt/planning/volume_index.h"
#include "mgmt/planning/workers.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/safeguard_log.h"

namespace sp::mgmt {

void put_quota(Json& json, const map::Tenant& tenant, const map::TenantUsage& usage) {
  const auto put_bound = [&json](std::string_view key, uint64_t bound) {
    bound == map::no_quota ? json.key(key).null() : json.put_number(key, bound);
  };
  json.key("quota").begin_object();
  put_bound("bytes", tenant.bytes_max);
  put_bound("volumes", tenant.volumes_max);
  put_bound("snapshots", tenant.snapshots_max);
  json.end_object().key("usage").begin_object().put_number("bytes", usage.bytes);
  json.put_number("volumes", usage.volumes).put_number("snapshots", usage.snapshots).end_object();
}

void put_volume_names(Json& json, const map::Map& map, const std::vector<VolumeId>& volumes) {
  json.begin_array();
  for (const VolumeId id : volumes)
    if (map.volumes.contains(id) && is_shown(map, id))
      json.text(shown_name(map, map.volumes.at(id)));
  json.end_array();
}

namespace {

void put_words_or_all(Json& json, const std::string& words) {
  if (words.empty()) {
    json.text("all");
    return;
  }
  json.begin_array();
  for (const std::string& word : map::listed_words(words)) json.text(word);
  json.end_array();
}

void put_tenant(Json& json, const Context& context, const map::Tenant& row,
                const map::TenantUsage& usage) {
  json.begin_object().put("name", row.name).put("prefix", row.prefix);
  put_quota(json, row, usage);
  put_words_or_all(json.key("templates"), row.templates);
  put_words_or_all(json.put_number("generation", row.generation).key("policies"), row.policies);
  row.uses_all_nodes ? json.put("nodes", "all") : json.put_numbers("nodes", row.nodes);
  json.key("hosts").begin_array();
  for (const auto& [name, host] : context.map().target_hosts)
    if (std::ranges::binary_search(row.hosts, host.number)) json.text(name);
  std::vector<VolumeId> images = row.images;
  std::erase_if(images, [&](VolumeId id) { return !context.sees(id); });
  put_volume_names(json.end_array().key("images"), context.map(), images);
  put_rates(json, row.rates);
  json.put_boolean("maySetLimits", row.may_set_limits).end_object();
}

Reply tenants_list(Context& context) {
  const map::Map& map = context.map();
  const map::TenantSums& usage = context.index().tenants();
  const std::string& own = context.caller().tenant;
  Json json;
  json.begin_array();
  for (const auto& [name, row] : map.tenants)
    if (own.empty() || name == own) put_tenant(json, context, row, usage.of(map, name));
  return json.end_array().take();
}

void set_quota(uint64_t& quota, const Restriction<uint64_t>& wanted) {
  quota = wanted.is_lifted ? map::no_quota : wanted.value.value_or(quota);
}

std::string read_templates(const map::Map& map, const Schema::Texts& names, Fields& faults) {
  for (const std::string& name : names)
    if (!map.templates.contains(name))
      faults.missing(fmt::format("template '{}' does not exist", name.substr(0, 200)));
  return fmt::format("{}", fmt::join(names, " "));
}

std::string read_tenant_policies(const map::Map& map, const Schema::Texts& names, Fields& faults) {
  const auto config = care_config_of(care_text_of(map));
  for (const std::string& name : names)
    if (!config.ok() || config->find(name) == nullptr)
      faults.missing(fmt::format("policy '{}' does not exist; see 'sp-vcctl config show'",
                                 name.substr(0, 200)));
  return fmt::format("{}", fmt::join(names, " "));
}

std::vector<uint32_t> read_tenant_hosts(const map::Map& map, const Schema::Texts& names,
                                        Fields& faults) {
  std::set<uint32_t> numbers;
  for (const std::string& name : names) {
    if (const map::TargetHost* const host = find_host(map, name))
      numbers.insert(host->number);
    else
      faults.missing(fmt::format("host '{}' is not known; 'sp-target add-host' makes it known",
                                 name.substr(0, map::target_name_bytes_max)));
  }
  return {numbers.begin(), numbers.end()};
}

std::vector<VolumeId> read_images(Context& context, const Schema::Texts& names, Fields& faults) {
  std::set<VolumeId> images;
  for (const std::string& name : names) {
    const auto found = context.snapshot(name);
    if (!found.ok())
      faults.missing(found.error().message());
    else if (!(*found)->tenant.empty())
      faults.fault(
          fmt::format("snapshot '{}' is of tenant '{}', and an image has no tenant: use "
                      "'sp-tenant release' first",
                      name, (*found)->tenant));
    else
      images.insert((*found)->id);
  }
  return {images.begin(), images.end()};
}

void apply_tenant_settings(Context& context, map::Tenant& row, const TenantSettings& wanted,
                           Fields& faults) {
  const map::Map& map = context.map();
  row.prefix = wanted.prefix.value_or(row.prefix).substr(0, limits::name_bytes_max);
  set_quota(row.bytes_max, wanted.max_bytes);
  set_quota(row.volumes_max, wanted.max_volumes);
  set_quota(row.snapshots_max, wanted.max_snapshots);
  row.may_set_limits = wanted.may_set_limits.value_or(row.may_set_limits);
  if (wanted.templates.is_lifted) row.templates.clear();
  if (wanted.templates.value) row.templates = read_templates(map, *wanted.templates.value, faults);
  if (wanted.policies.is_lifted) row.policies.clear();
  if (wanted.policies.value)
    row.policies = read_tenant_policies(map, *wanted.policies.value, faults);
  row.generation = wanted.generation.value_or(row.generation);
  if (wanted.hosts) row.hosts = read_tenant_hosts(map, *wanted.hosts, faults);
  if (wanted.images) row.images = read_images(context, *wanted.images, faults);
  if (wanted.nodes.is_lifted || wanted.nodes.value) {
    row.uses_all_nodes = wanted.nodes.is_lifted;
    row.nodes = wanted.nodes.value.value_or(std::vector<NodeId>());
    for (const NodeId node : row.nodes)
      if (!map.nodes.contains(node) && !map.client_hosts.contains(node))
        faults.missing(fmt::format("node {} does not exist", node));
  }
  row.rates = wanted.limits.on_rates(row.rates);
}

Reply commit_tenant(Context& context, map::PutTenant put, const TenantSettings& wanted,
                    Fields& faults) {
  map::Tenant& row = put.row;
  apply_tenant_settings(context, row, wanted, faults);
  SP_CHECK(faults.finish());
  SP_CHECK(wanted.limits.check_bursts(map::Limits::of(row.rates)));
  const map::TenantUsage usage = context.index().tenants().of(context.map(), row.name);
  if (usage.bytes > row.bytes_max || usage.volumes > row.volumes_max ||
      usage.snapshots > row.snapshots_max)
    context.note("the tenant is above its quota: it keeps what it has, and cannot grow");
  return context.commit(put);
}

Reply tenant_create(Context& context, SpTenantCreate request, Fields& faults) {
  map::Tenant row{.name = request.name.substr(0, limits::name_bytes_max)};
  if (!row.name.empty() && !request.settings.generation) {
    SP_AWAIT(row.generation, choose_generation(context, row.name));
  }
  SP_AWAIT_RETURN(commit_tenant(context, map::PutTenant{row, true}, request.settings, faults));
}

Reply existing_tenant(Context& context, SpTenantCreate request, Fields& faults) {
  const auto found = context.map().tenants.find(request.name);
  if (found == context.map().tenants.end()) return nothing_exists;
  map::Tenant asked = found->second;
  apply_tenant_settings(context, asked, request.settings, faults);
  SP_CHECK(faults.finish());
  Differences differences;
  differences.add_rows(found->second, asked, [&context](Json& json, const map::Tenant& row) {
    put_tenant(json, context, row, {});
  });
  return differences.verdict(fmt::format("tenant '{}'", asked.name), context.ok());
}

Status check_tenant_exists(const map::Map& map, const std::string& name) {
  if (map.tenants.contains(name)) return {};
  return Error(Code::not_found, fmt::format("tenant '{}' does not exist", name.substr(0, 200)));
}

Reply tenant_update(Context& context, SpTenantUpdate request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_CHECK(check_tenant_exists(context.map(), request.tenant));
  const map::PutTenant put{context.map().tenants.at(request.tenant), false};
  SP_AWAIT_RETURN(commit_tenant(context, put, request.settings, faults));
}

Reply tenant_delete(Context& context, SpTenantDelete request) {
  SP_CO_CHECK(check_tenant_exists(context.map(), request.tenant));
  for (const auto& [key, remote] : context.map().remote_exports)
    if (remote.tenant == request.tenant && remote.serial == 0 && !remote.is_ended)
      co_return Error(
          Code::refused,
          fmt::format("tenant '{}' still exports '{}' through this member; end that first",
                      request.tenant, remote.name));
  if (!request.force) SP_AWAIT_CHECK(check_unused_elsewhere(context, request.tenant));
  if (!workers_of(context.map(), request.tenant).empty())
    co_return Error(Code::refused,
                    fmt::format("tenant '{}' still has workers; uninstall its chart, or see "
                                "'sp-host list' and 'sp-host remove'",
                                request.tenant));
  const bool allows_workers = workers_max(context.map(), request.tenant).has_value();
  SP_AWAIT_CHECK(context.propose(map::DeleteTenant{request.tenant}));
  if (allows_workers) {  // the next customer of this name must not inherit that
    const Pairs cleared{{api::workers_key(request.tenant), ""}};
    SP_AWAIT_CHECK(context.put_pairs(settings_bucket, cleared));
  }
  co_return context.ok();
}

Reply volume_set_tenant(Context& context, SpVolumeSetTenant request) {
  const std::string tenant = request.tenant.substr(0, limits::name_bytes_max);
  SP_CO_TRY(const map::Volume* const volume, volume_or_snapshot(context, request.volume));
  const VolumeId id = volume->id;
  const bool has_tag = volume->tags.contains(map::owner_tag);
  const std::string change =
      fmt::format("the tenant of '{}' has changed", shown_name(context.map(), *volume));
  Safeguards safeguards{leniency_of(context.map())};
  if (tenant != volume->tenant || (has_tag && tenant.empty())) {
    if (!request.keep_access) SP_CO_CHECK(check_access_ends(context, *volume, tenant, safeguards));
    if (!request.merge) SP_CO_CHECK(check_joins_no_stranger(context, id, tenant, safeguards));
  }
  SP_AWAIT_CHECK(context.propose(map::SetVolumeTenant{id, tenant}));
  SP_AWAIT_DONE(
      tell_safeguard(context, SafeguardEvent::warned, warnings_text(change, safeguards.warnings)));
  co_return context.ok();
}

}  // namespace

CallRows tenant_calls() {
  return {{{"GET", "SpTenantsList", "List the tenants with their quotas and usage.",
            needs(Role::viewer, Scope::tenants)},
           tenants_list},
          Call(tenant_create).or_existing(existing_tenant),
          tenant_update,
          tenant_delete,
          volume_set_tenant};
}

}  // namespace sp::mgmt
