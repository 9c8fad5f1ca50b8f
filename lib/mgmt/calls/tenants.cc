// Calls about tenants.
#include "mgmt/calls/tenants.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "cluster/map/owner.h"
#include "mgmt/calls.h"
#include "mgmt/machines.h"
#include "mgmt/owners.h"
#include "mgmt/target_steps.h"
#include "mgmt/target_views.h"

namespace sp::api {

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

constexpr size_t tenant_templates_max = 64, tenant_list_max = 4096;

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
  json.put_boolean("maySetLimits", row.may_set_limits).end_object();
}

void tenants_list(const ContextPtr& context) {
  const map::Map& map = context->map();
  std::map<std::string, map::TenantUsage> usage;
  for (const auto& [id, volume] : map.volumes)
    if (!volume.tenant.empty()) usage[volume.tenant].add(map, volume);
  const std::string& own = context->caller().tenant;
  Json json;
  json.begin_array();
  for (const auto& [name, row] : map.tenants)
    if (own.empty() || name == own) put_tenant(json, *context, row, usage[name]);
  context->reply(json.end_array().take());
}

bool is_word(Fields& fields, std::string_view key, std::string_view word) {
  const Value* const value = fields.find(key);
  return value != nullptr && value->text_or_empty() == word;
}

uint64_t read_quota(Fields& fields, std::string_view key, uint64_t before) {
  if (is_word(fields, key, "-")) return map::no_quota;
  return fields.number(key, 0, map::no_quota).value_or(before);
}

std::string read_templates(Fields& fields, const map::Map& map) {
  if (is_word(fields, "templates", "all")) return "";
  const std::vector<std::string> names = fields.texts("templates", tenant_templates_max);
  if (names.empty()) fields.fault("templates: name at least one, or say \"all\"");
  for (const std::string& name : names)
    if (!map.templates.contains(name))
      fields.missing(fmt::format("template '{}' does not exist", name.substr(0, 200)));
  return fmt::format("{}", fmt::join(names, " "));
}

std::string read_tenant_policies(Fields& fields, const map::Map& map) {
  if (is_word(fields, "policies", "all")) return "";
  const std::vector<std::string> names = fields.texts("policies", tenant_templates_max);
  if (names.empty()) fields.fault("policies: name at least one, or say \"all\"");
  const auto config = care_config_of(care_text_of(map));
  for (const std::string& name : names)
    if (!config.ok() || config->find(name) == nullptr)
      fields.missing(fmt::format("policy '{}' does not exist; see 'sp-vcctl config show'",
                                 name.substr(0, 200)));
  return fmt::format("{}", fmt::join(names, " "));
}

std::vector<NodeId> read_tenant_nodes(Fields& fields, const map::Map& map) {
  auto nodes = fields.ids("nodes", map::host_number_last).value_or(std::vector<NodeId>());
  for (const NodeId node : nodes)
    if (!map.nodes.contains(node) && !map.client_hosts.contains(node))
      fields.missing(fmt::format("node {} does not exist", node));
  return nodes;
}

std::vector<uint32_t> read_tenant_hosts(Fields& fields, const map::Map& map) {
  std::set<uint32_t> numbers;
  for (const std::string& name : fields.texts("hosts", tenant_list_max)) {
    if (const map::TargetHost* const host = find_host(map, name))
      numbers.insert(host->number);
    else
      fields.missing(fmt::format("host '{}' is not known; 'sp-target add-host' makes it known",
                                 name.substr(0, map::target_name_bytes_max)));
  }
  return {numbers.begin(), numbers.end()};
}

std::vector<VolumeId> read_images(Fields& fields, Context& context) {
  std::set<VolumeId> images;
  for (const std::string& name : fields.texts("images", tenant_list_max)) {
    const auto found = context.snapshot(name);
    if (!found.ok())
      fields.missing(found.error().message());
    else if (!(*found)->tenant.empty())
      fields.fault(
          fmt::format("snapshot '{}' is of tenant '{}', and an image has no tenant: use "
                      "'sp-tenant release' first",
                      name, (*found)->tenant));
    else
      images.insert((*found)->id);
  }
  return {images.begin(), images.end()};
}

void propose_tenant(const ContextPtr& context, Fields& fields, map::PutTenant put) {
  const map::Map& map = context->map();
  map::Tenant& row = put.row;
  row.prefix = fields.text("prefix").value_or(row.prefix).substr(0, limits::name_bytes_max);
  row.bytes_max = read_quota(fields, "maxBytes", row.bytes_max);
  row.volumes_max = read_quota(fields, "maxVolumes", row.volumes_max);
  row.snapshots_max = read_quota(fields, "maxSnapshots", row.snapshots_max);
  row.may_set_limits = fields.boolean("maySetLimits").value_or(row.may_set_limits);
  if (fields.has("templates")) row.templates = read_templates(fields, map);
  if (fields.has("policies")) row.policies = read_tenant_policies(fields, map);
  row.generation = static_cast<uint32_t>(
      fields.number("generation", 0, map::tenant_generation_max).value_or(row.generation));
  if (fields.has("hosts")) row.hosts = read_tenant_hosts(fields, map);
  if (fields.has("images")) row.images = read_images(fields, *context);
  if (fields.has("nodes")) {
    row.uses_all_nodes = is_word(fields, "nodes", "all");
    row.nodes = row.uses_all_nodes ? std::vector<NodeId>() : read_tenant_nodes(fields, map);
  }
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const map::TenantUsage usage = map::usage_of_tenant(map, row.name);
  if (usage.bytes > row.bytes_max || usage.volumes > row.volumes_max ||
      usage.snapshots > row.snapshots_max)
    context->note("the tenant is above its quota: it keeps what it has, and cannot grow");
  context->command(put, [context](uint64_t) { context->reply_ok(); });
}

void tenant_create(const ContextPtr& context) {
  const auto create = [context](uint32_t generation) {
    Fields fields(context->json());
    fields.require("name");
    const std::string name = fields.text("name").value_or("").substr(0, limits::name_bytes_max);
    propose_tenant(context, fields, {{.name = name, .generation = generation}, true});
  };
  const std::string name =
      context->json()["name"].text_or_empty().substr(0, limits::name_bytes_max);
  if (name.empty() || !context->json()["generation"].is_null()) return create(0);
  choose_generation(context, name, create);
}

const map::Tenant* tenant_argument(Context& context) {
  const auto found = context.map().tenants.find(context.argument(0));
  if (found != context.map().tenants.end()) return &found->second;
  context.fail(names::does_not_exist,
               fmt::format("tenant '{}' does not exist", context.argument(0).substr(0, 200)));
  return nullptr;
}

void tenant_update(const ContextPtr& context) {
  context->in_turn([context] {
    Fields fields(context->json());
    if (const map::Tenant* const row = tenant_argument(*context))
      propose_tenant(context, fields, {*row, false});
  });
}

void tenant_delete(const ContextPtr& context) {
  Fields fields(context->json());
  const bool force = fields.boolean("force").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const map::Tenant* const row = tenant_argument(*context);
  if (row == nullptr) return;
  for (const auto& [key, remote] : context->map().remote_exports)
    if (remote.tenant == row->name && remote.serial == 0 && !remote.is_ended)
      return context->fail(
          names::refused,
          fmt::format("tenant '{}' still exports '{}' through this member; end that first",
                      row->name, remote.name));
  const auto remove = [context, name = row->name] {
    context->command(map::DeleteTenant{name}, [context](uint64_t) { context->reply_ok(); });
  };
  force ? remove() : unless_used_elsewhere(context, row->name, remove);
}

void volume_set_tenant(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("tenant");
  const std::string tenant = fields.text("tenant").value_or("").substr(0, limits::name_bytes_max);
  const bool keeps_access = fields.boolean("keepAccess").value_or(false);
  const bool merges = fields.boolean("merge").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto volume = volume_or_snapshot(*context, context->argument(0));
  if (!volume.ok()) return context->fail(volume.error());
  const bool has_tag = (*volume)->tags.contains(map::owner_tag);
  if (tenant != (*volume)->tenant || (has_tag && tenant.empty())) {
    Status status = keeps_access ? Status() : check_access_ends(context->map(), **volume, tenant);
    if (status.ok() && !merges) status = check_joins_no_stranger(*context, (*volume)->id, tenant);
    if (!status.ok()) return context->fail(status.error());
  }
  context->command(map::SetVolumeTenant{(*volume)->id, tenant}, [context, has_tag,
                                                                 id = (*volume)->id](uint64_t) {
    if (!has_tag || context->map().cluster.feature_level >= map::level_of_owners)
      return context->reply_ok();
    context->command(map::UpdateVolume{.volume = id, .tags = {{map::owner_tag, ""}}},
                     [context](uint64_t) { context->reply_ok(); });
  });
}

}  // namespace

CallRows tenant_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpTenantsList", tenants_list, "List the tenants with their quotas and usage.",
       needs(Role::viewer, Scope::tenants)},
      {"POST", "SpTenantCreate", tenant_create, "Create a tenant.", needs(Role::admin)},
      {"POST", "SpTenantUpdate/{tenant}", tenant_update, "Change a tenant.", needs(Role::admin)},
      {"POST", "SpTenantDelete/{tenant}", tenant_delete,
       "Delete a tenant that has no volumes, snapshots or tokens.", needs(Role::admin)},
      {"POST", "SpVolumeSetTenant/{volume}", volume_set_tenant,
       "Set the tenant of a snapshot, or of a volume and its snapshots.", needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api
