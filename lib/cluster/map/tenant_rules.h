// What a tenant (map/tenant.h) has, and what it may use. Pure.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "cluster/map/map.h"
#include "platform/base/result.h"

namespace sp::map {

// Of Tenant::templates and Token::networks.
std::vector<std::string> listed_words(std::string_view list);
bool may_use_template(const Tenant& tenant, const std::string& name);

// A volume in which a stream arrives, or one of a rehearsal of sp-dr. It inherits a tenant like any
// clone, but the tenant does not see it, and it does not count towards the quota.
bool is_work_volume(const Volume& volume);
// A snapshot that VolumeCare has taken, or that came from another site. Quotas do not count it.
bool is_backup(const Volume& snapshot);
// Neither do they count what a rejoin of sp-dr or a revert saves before it changes a volume.
bool needs_quota(const Map& map, const Volume& snapshot);

struct TenantUsage {
  uint64_t bytes = 0;
  uint64_t volumes = 0;
  uint64_t snapshots = 0;

  void add(const Map& map, const Volume& volume);  // nothing for what is in the trash
};
// Reads the rows of all volumes.
TenantUsage usage_of_tenant(const Map& map, const std::string& tenant);
// Code::refused unless the tenant exists, and may have so much more.
Status check_quota_for(const Map& map, const std::string& name, const TenantUsage& more);

}  // namespace sp::map
