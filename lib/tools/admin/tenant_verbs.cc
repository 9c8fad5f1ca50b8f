#include "tools/admin/tenant_verbs.h"

#include <fmt/format.h>

#include "api/calls/tenants.h"
#include "platform/base/units.h"
#include "tools/admin/listed_values.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

Result<api::Restriction<uint64_t>> parse_quota(const std::string& text, bool is_size = false) {
  if (text.empty() || text == "none") return api::Restriction<uint64_t>{.is_lifted = !text.empty()};
  const auto number = is_size ? parse_size(text) : parse_number(text, UINT32_MAX);
  if (!number.ok()) return Error(number.error()).with("quota");
  return api::Restriction<uint64_t>{*number};
}

api::Restriction<std::vector<std::string>> parse_allowed(const std::string& text) {
  if (text == "all") return {.is_lifted = true};
  return {parse_comma_list(text)};
}

api::Restriction<std::vector<NodeId>> parse_allowed_nodes(const std::string& text) {
  const auto words = parse_allowed(text);
  if (!words.value) return {.is_lifted = words.is_lifted};
  std::vector<NodeId> nodes;
  for (const std::string& word : *words.value) {
    // The service refuses 0, and says which numbers it takes.
    const auto number = parse_number(word, map::host_number_last);
    nodes.push_back(static_cast<NodeId>(number.ok() ? *number : 0));
  }
  return {nodes};
}

Result<api::TenantSettings> tenant_settings(const TenantValues& values) {
  api::TenantSettings settings{.templates = parse_allowed(values.templates),
                               .policies = parse_allowed(values.policies),
                               .hosts = parse_comma_list(values.hosts),
                               .images = parse_comma_list(values.images),
                               .nodes = parse_allowed_nodes(values.nodes),
                               .limits = values.limits.wish()};
  SP_TRY(settings.max_bytes, parse_quota(values.max_size, true));
  SP_TRY(settings.max_volumes, parse_quota(values.max_volumes));
  SP_TRY(settings.max_snapshots, parse_quota(values.max_snapshots));
  if (!values.prefix.empty()) settings.prefix = values.prefix == "none" ? "" : values.prefix;
  if (!values.set_limits.empty()) settings.may_set_limits = values.set_limits == "yes";
  if (!values.generation.empty()) {
    const auto number = parse_number(values.generation, UINT32_MAX);
    if (!number.ok()) return Error(number.error()).with("--generation");
    settings.generation = *number;
  }
  return settings;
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

// "iops=5000,write-bandwidth=104857600", in the units of the API.
std::string limits_cell(const api::Value& row) {
  std::vector<std::string> words;
  for (const map::LimitKind& kind : map::limit_kinds)
    if (const int64_t* const value = row[kind.member].integer())
      words.push_back(fmt::format("{}={}", kind.name, *value));
  return words.empty() ? "-" : fmt::format("{}", fmt::join(words, ","));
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
  cells.emplace_back(limits_cell(row));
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
               {"generation", "GENERATION"},
               {"ioLimits", "IO_LIMITS"}});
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
  const auto settings = tenant_settings(values);
  if (!settings.ok()) return remote.failed(settings.error());
  return remote.change(api::SpTenantCreate{values.name, *settings},
                       fmt::format("tenant {} created", values.name));
}

int update_tenant(Remote& remote, const TenantValues& values) {
  const auto settings = tenant_settings(values);
  if (!settings.ok()) return remote.failed(settings.error());
  return remote.change(api::SpTenantUpdate{values.name, *settings},
                       fmt::format("tenant {} updated", values.name));
}

int delete_tenant(Remote& remote, const TenantValues& values) {
  return remote.change(api::SpTenantDelete{values.name, values.force},
                       fmt::format("tenant {} deleted", values.name));
}

int assign_volumes(Remote& remote, const TenantValues& values) {
  const std::string owner = values.name.empty() ? "no tenant" : "tenant " + values.name;
  for (const std::string& volume : values.volumes) {
    const int code =
        remote.change(api::SpVolumeSetTenant{volume, values.name, values.keep_access, values.merge},
                      fmt::format("{} belongs to {}", volume, owner));
    if (code != exit_done) return code;
  }
  return exit_done;
}

}  // namespace sp::cli
