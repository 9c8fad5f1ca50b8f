#include "tools/admin/tenant_verbs.h"

#include <fmt/format.h>

#include "platform/base/units.h"
#include "tools/admin/listed_values.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

Status put_bound(api::Json& json, const char* key, const std::string& text,
                 const Result<uint64_t>& number) {
  if (text.empty()) return {};
  if (text != "none" && !number.ok()) return Error(number.error()).with("quota");
  text == "none" ? json.put(key, "-") : json.put_number(key, *number);
  return {};
}

void put_list_or_all(api::Json& json, const char* key, const std::string& text) {
  if (text == "all")
    json.put(key, text);
  else
    put_comma_list(json, key, text);
}

Result<api::Value> post_tenant(Remote& remote, const std::string& call, api::Json& json,
                               const TenantValues& values) {
  SP_CHECK(put_bound(json, "maxBytes", values.max_size, parse_size(values.max_size)));
  SP_CHECK(put_bound(json, "maxVolumes", values.max_volumes,
                     parse_number(values.max_volumes, UINT32_MAX)));
  SP_CHECK(put_bound(json, "maxSnapshots", values.max_snapshots,
                     parse_number(values.max_snapshots, UINT32_MAX)));
  if (!values.prefix.empty()) json.put("prefix", values.prefix == "none" ? "" : values.prefix);
  if (!values.set_limits.empty()) json.put_boolean("maySetLimits", values.set_limits == "yes");
  put_list_or_all(json, "templates", values.templates);
  put_list_or_all(json, "policies", values.policies);
  if (!values.generation.empty()) {
    const auto number = parse_number(values.generation, UINT32_MAX);
    if (!number.ok()) return Error(number.error()).with("--generation");
    json.put_number("generation", *number);
  }
  put_list_or_all(json, "nodes", values.nodes);
  put_comma_list(json, "hosts", values.hosts);
  put_comma_list(json, "images", values.images);
  return remote.post(call, json.end_object().take());
}

Result<api::Value> find_tenant(Remote& remote, const std::string& name) {
  SP_TRY(const api::Value all, remote.get("SpTenantsList"));
  for (const api::Value& row : all.elements())
    if (row["name"].text_or_empty() == name) return row;
  return Error(Code::not_found, fmt::format("tenant '{}' does not exist", name));
}

Cell amount_cell(const api::Value& amounts, std::string_view key) {
  if (amounts[key].is_null()) return std::string("-");
  const auto number = static_cast<uint64_t>(amounts[key].integer_or_zero());
  return key == "bytes" ? Cell(Bytes64{number}) : Cell(number);
}

std::vector<Cell> tenant_cells(const api::Value& row) {
  std::vector<Cell> cells{row["name"].text_or_empty()};
  for (const char* key : {"bytes", "volumes", "snapshots"}) {
    cells.push_back(amount_cell(row["usage"], key));
    cells.push_back(amount_cell(row["quota"], key));
  }
  cells.emplace_back(row["maySetLimits"].boolean_or_false());
  for (const char* key : {"prefix", "templates", "nodes", "images", "hosts", "policies"})
    cells.emplace_back(comma_list_text(row[key]));
  cells.emplace_back(static_cast<uint64_t>(row["generation"].integer_or_zero()));
  return cells;
}

}  // namespace

int list_tenants(Remote& remote, const TenantValues& values) {
  const auto data =
      values.name.empty() ? remote.get("SpTenantsList") : find_tenant(remote, values.name);
  if (!data.ok()) return remote.failed(data.error());
  if (remote.output.format == Format::json) return remote.print(*data, "");
  Table table({{"name", "NAME"},
               {"size", "SIZE"},
               {"maxSize", "MAX_SIZE"},
               {"volumes", "VOLUMES"},
               {"maxVolumes", "MAX_VOLUMES"},
               {"snapshots", "SNAPSHOTS"},
               {"maxSnapshots", "MAX_SNAPSHOTS"},
               {"maySetLimits", "SETS_LIMITS"},
               {"prefix", "PREFIX"},
               {"templates", "TEMPLATES"},
               {"nodes", "NODES"},
               {"images", "IMAGES"},
               {"hosts", "HOSTS"},
               {"policies", "POLICIES"},
               {"generation", "GENERATION"}});
  if (!values.name.empty()) table.add(tenant_cells(*data));
  for (const api::Value& row : data->elements()) table.add(tenant_cells(row));
  table.print(remote.output);
  return exit_done;
}

int list_tenant_volumes(Remote& remote, const TenantValues& values) {
  if (const auto row = find_tenant(remote, values.name); !row.ok())
    return remote.failed(row.error());
  const auto all = remote.get("VolumesAndSnapshotsList");
  if (!all.ok()) return remote.failed(all.error());
  return remote.print(
      (*all)["volumes"],
      "name NAME, snapshot SNAPSHOT boolean, size SIZE size, storedSize STORED size, templateName "
      "TEMPLATE",
      false, [&](const api::Value& row) { return row["tenant"].text_or_empty() == values.name; });
}

int create_tenant(Remote& remote, const TenantValues& values) {
  api::Json json;
  json.begin_object().put("name", values.name);
  return remote.told(post_tenant(remote, "SpTenantCreate", json, values),
                     fmt::format("tenant {} created", values.name));
}

int update_tenant(Remote& remote, const TenantValues& values) {
  api::Json json;
  const std::string call = "SpTenantUpdate/" + api::path_part(values.name);
  return remote.told(post_tenant(remote, call, json.begin_object(), values),
                     fmt::format("tenant {} updated", values.name));
}

int delete_tenant(Remote& remote, const TenantValues& values) {
  const std::string done = fmt::format("tenant {} deleted", values.name);
  if (values.confirmation.dry_run)
    return remote.told(find_tenant(remote, values.name), "would do: " + done);
  return remote.change("SpTenantDelete/" + api::path_part(values.name),
                       values.force ? R"({"force":true})" : "", done);
}

int assign_volumes(Remote& remote, const TenantValues& values) {
  const std::string owner = values.name.empty() ? "no tenant" : "tenant " + values.name;
  api::Json json;
  json.begin_object().put("tenant", values.name);
  if (values.keep_access) json.put_boolean("keepAccess", true);
  if (values.merge) json.put_boolean("merge", true);
  const std::string request = json.end_object().take();
  for (const std::string& volume : values.volumes) {
    const int code = remote.change("SpVolumeSetTenant/" + api::path_part(volume), request,
                                   fmt::format("{} belongs to {}", volume, owner));
    if (code != exit_done) return code;
  }
  return exit_done;
}

}  // namespace sp::cli
