#include "consensus/state/draft.h"

#include <algorithm>

#include "cluster/map/tenant_sums.h"
#include "consensus/state/disk_index.h"

namespace sp::state {

std::vector<map::Attachment> Draft::attachments_at(ClientId client) const {
  std::vector<map::Attachment> rows;
  if (attached_ == nullptr) {
    for (const auto& [key, row] : map_.attachments)
      if (key.second == client) rows.push_back(row);
    return rows;
  }
  std::set<VolumeId> volumes;
  for (auto at = attached_->lower_bound({client, 0}); at != attached_->end() && at->first == client;
       ++at)
    volumes.insert(volumes.end(), at->second);
  for (const auto& [key, row] : before<map::Attachment>())
    if (key.second == client) volumes.insert(key.first);
  for (const VolumeId volume : volumes)
    if (const map::Attachment* const row = map_.attachment(volume, client)) rows.push_back(*row);
  return rows;
}

std::set<DiskId> Draft::disks_of(ServiceId server) const {
  std::set<DiskId> disks;
  if (disks_ == nullptr) {
    for (const auto& [id, row] : map_.disks)
      if (row.server == server) disks.insert(id);
    return disks;
  }
  disks = disks_->disks_of(server);
  for (const auto& [id, old] : before<map::Disk>()) {
    if (const map::Disk* const row = find<map::Disk>(id); row != nullptr && row->server == server)
      disks.insert(id);
    else
      disks.erase(id);
  }
  return disks;
}

std::vector<const map::DiskSet*> Draft::sets_on(const std::set<DiskId>& disks) const {
  std::vector<const map::DiskSet*> rows;
  if (disks.empty()) return rows;
  const auto add_if_on_disks = [&](const map::DiskSet& row) {
    if (std::ranges::any_of(disks, [&](DiskId disk) { return mentions(row, disk); }))
      rows.push_back(&row);
  };
  if (disks_ == nullptr) {
    for (const auto& [id, row] : map_.sets) add_if_on_disks(row);
    return rows;
  }
  std::set<SetId> ids;
  for (const auto& [id, old] : before<map::DiskSet>()) ids.insert(ids.end(), id);
  for (const DiskId disk : disks)
    for (const SetId id : disks_->sets_on(disk)) ids.insert(id);
  for (const SetId id : ids)
    if (const map::DiskSet* const row = find<map::DiskSet>(id)) add_if_on_disks(*row);
  return rows;
}

map::TenantUsage Draft::usage_of(const std::string& tenant) const {
  if (tenants_ == nullptr) return map::usage_of_tenant(map_, tenant);
  std::set<VolumeId> changed;
  const auto add = [&changed](const auto& rows) {
    for (const auto& [id, old] : rows) changed.insert(id);
  };
  add(before<map::Volume>());
  add(before<map::Lineage>());
  add(before<map::Trashed>());
  add(before<map::Cut>());
  return tenants_->of(map_, tenant, changed);
}

}  // namespace sp::state
