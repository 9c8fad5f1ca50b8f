// The quotas of tenants, judged by the rows that a command has changed.
#include <fmt/format.h>

#include "cluster/map/tenant_rules.h"
#include "consensus/state/tenants.h"
#include "platform/base/units.h"

namespace sp::state {
namespace {

using namespace sp::map;

Status check_growth(const Draft& draft, const Tenant& tenant, const TenantUsage& added) {
  const bool checks_bytes = added.bytes > 0 && tenant.bytes_max != no_quota;
  const bool checks_volumes = added.volumes > 0 && tenant.volumes_max != no_quota;
  const bool checks_snapshots = added.snapshots > 0 && tenant.snapshots_max != no_quota;
  if (!checks_bytes && !checks_volumes && !checks_snapshots) return {};
  const TenantUsage usage = draft.usage_of(tenant.name);
  const auto exceeded = [&](const auto& would_have, std::string_view what, const auto& quota) {
    return Error(Code::no_space, fmt::format("tenant '{}' would have {} {}, and its quota is {}; "
                                             "delete some, or have the quota raised",
                                             tenant.name, would_have, what, quota));
  };
  if (checks_bytes && usage.bytes > tenant.bytes_max)
    return exceeded(format_size(usage.bytes), "of volumes", format_size(tenant.bytes_max));
  if (checks_volumes && usage.volumes > tenant.volumes_max)
    return exceeded(usage.volumes, "volumes", tenant.volumes_max);
  if (checks_snapshots && usage.snapshots > tenant.snapshots_max)
    return exceeded(usage.snapshots, "snapshots", tenant.snapshots_max);
  return {};
}

}  // namespace

Status check_tenant_quotas(const Draft& draft, const Command& command) {
  // One purge applies up to a thousand of these to one draft.
  if (command.is<DeleteVolume, TrashVolume>()) return {};
  // PrepareArrival has reserved the quota, and what was handed over cannot be refused.
  if (command.is<Arrive, BeginCopy>()) return {};
  const auto* const clone = command.get_if<CloneVolume>();
  const bool passes_quota = clone != nullptr && clone->passes_quota;
  const Map& map = draft.map();
  std::map<std::string, TenantUsage> added;
  for (const auto& [id, before] : draft.rows_before().of<Volume>()) {
    const Volume* const row = draft.find<Volume>(id);
    if (row == nullptr || row->tenant.empty()) continue;
    // Clients may tag the volumes that they write to.
    if (before && before->transit == 0 && !is_work_volume(*before) && is_work_volume(*row))
      return Error(Code::refused, "this tag would hide the volume from its tenant; use another");
    if (!before || before->tenant != row->tenant || command.is<RestoreVolume>())
      added[row->tenant].add(map, *row);
    else if (row->size_bytes > before->size_bytes && !is_work_volume(*row))
      added[row->tenant].bytes += row->size_bytes - before->size_bytes;
  }
  if (const auto* const freeze = command.get_if<FreezeVolume>()) {
    const Volume& row = map.volumes.at(freeze->volume);
    if (!row.tenant.empty() && !is_backup(row)) ++added[row.tenant].snapshots;
  }
  for (const auto& [name, growth] : added) {
    const Tenant* const tenant = draft.find<Tenant>(name);
    if (tenant == nullptr) return no_tenant(name);
    if (!passes_quota) SP_CHECK(check_growth(draft, *tenant, growth));
  }
  return {};
}

}  // namespace sp::state
