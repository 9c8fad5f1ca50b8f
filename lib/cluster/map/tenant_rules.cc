#include "cluster/map/tenant_rules.h"
#include "cluster/map/snapshot_tags.h"
#include "platform/base/planted.h"
#include "platform/base/text.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::map {

namespace {

// It becomes a volume again if its cut fails.
bool is_being_frozen(const Map& map, VolumeId id) {
  const auto cut = map.cuts.find(id);
  return cut != map.cuts.end() && cut->second.volumes == cut->second.snapshots;
}

}  // namespace

std::vector<std::string> listed_words(std::string_view list) { return split_text(list, " "); }

bool may_use_template(const Tenant& tenant, const std::string& name) {
  return tenant.templates.empty() || std::ranges::count(listed_words(tenant.templates), name) > 0;
}

bool is_work_volume(const Volume& volume) {
  return volume.tags.contains("sp-receive") || volume.tags.contains("sp-test");
}

bool is_backup(const Volume& snapshot) {
  return snapshot.tags.contains("vc-slot") || snapshot.tags.contains(origin_tag);
}

bool needs_quota(const Map& map, const Volume& snapshot) {
  const bool is_saved = snapshot.tags.contains("sp-saves") &&
                        map.cluster.feature_level >= level_of_owners &&
                        !SP_PLANTED_BUG(quota_counts_safety_snapshots);
  return !is_backup(snapshot) && !is_saved;
}

void TenantUsage::add(const Map& map, const Volume& volume) {
  if (is_in_trash(map, volume.id) || is_work_volume(volume)) return;
  if (is_snapshot(map, volume.id)) {
    if (needs_quota(map, volume)) ++snapshots;
    if (!is_being_frozen(map, volume.id)) return;
  }
  ++volumes;
  bytes = std::min(bytes + volume.size_bytes, no_quota);
}

TenantUsage usage_of_tenant(const Map& map, const std::string& tenant) {
  TenantUsage usage;
  for (const auto& [id, volume] : map.volumes)
    if (volume.tenant == tenant) usage.add(map, volume);
  return usage;
}

Status check_quota_for(const Map& map, const std::string& name, const TenantUsage& more) {
  const auto tenant = map.tenants.find(name);
  if (tenant == map.tenants.end())
    return Error(Code::refused, fmt::format("there is no tenant '{}'; create it first", name));
  const Tenant& row = tenant->second;
  if (row.bytes_max == no_quota && row.volumes_max == no_quota && row.snapshots_max == no_quota)
    return {};
  const TenantUsage used = usage_of_tenant(map, name);
  const auto fits = [](uint64_t has, uint64_t added, uint64_t quota) {
    return has + added <= quota;
  };
  if (fits(used.bytes, more.bytes, row.bytes_max) &&
      fits(used.volumes, more.volumes, row.volumes_max) &&
      (more.snapshots == 0 || fits(used.snapshots, more.snapshots, row.snapshots_max)))
    return {};
  return Error(Code::refused, fmt::format("tenant '{}' would exceed its quota; raise it", name));
}

}  // namespace sp::map
