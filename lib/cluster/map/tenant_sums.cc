#include "cluster/map/tenant_sums.h"

#include "cluster/map/field_codec.h"

namespace sp::map {

VolumeId volume_changed_by(const Change& change) {
  const bool is_of_volume = change.table == Table::volume || change.table == Table::lineage ||
                            change.table == Table::trash || change.table == Table::cut;
  return is_of_volume ? decode_value<VolumeId>(change.key).value_or(0) : 0;
}

void TenantSums::Sum::add(const TenantUsage& usage) {
  bytes += usage.bytes;
  volumes += usage.volumes;
  snapshots += usage.snapshots;
}

void TenantSums::Sum::subtract(const TenantUsage& usage) {
  bytes -= usage.bytes;
  volumes -= usage.volumes;
  snapshots -= usage.snapshots;
}

TenantSums::TenantSums(const Map& map) : feature_level_(map.cluster.feature_level) {
  for (const auto& [id, row] : map.volumes)
    if (!row.tenant.empty()) count(map, id);
}

TenantSums::Share TenantSums::share_of(const Map& map, VolumeId id) {
  const auto row = map.volumes.find(id);
  if (row == map.volumes.end() || row->second.tenant.empty()) return {};
  Share share{row->second.tenant, {}};
  share.usage.add(map, row->second);
  return share;
}

void TenantSums::count(const Map& map, VolumeId id) {
  if (const auto old = shares_.extract(id)) {
    const auto sum = sums_.find(old.mapped().tenant);
    sum->second.subtract(old.mapped().usage);
    if (sum->second.volumes + sum->second.snapshots == 0) sums_.erase(sum);
  }
  Share share = share_of(map, id);
  if (share.usage.volumes + share.usage.snapshots == 0) return;
  sums_[share.tenant].add(share.usage);
  shares_.emplace(id, std::move(share));
}

void TenantSums::follow(const Map& map, const std::vector<Change>& changes) {
  if (map.cluster.feature_level != feature_level_) *this = TenantSums(map);
  for (const Change& change : changes)
    if (const VolumeId id = volume_changed_by(change); id != 0) count(map, id);
}

TenantUsage TenantSums::of(const Map& map, const std::string& tenant,
                           const std::set<VolumeId>& changed) const {
  const auto known = sums_.find(tenant);
  Sum sum = known == sums_.end() ? Sum() : known->second;
  for (const VolumeId id : changed) {
    if (const auto old = shares_.find(id); old != shares_.end() && old->second.tenant == tenant)
      sum.subtract(old->second.usage);
    if (const Share now = share_of(map, id); now.tenant == tenant) sum.add(now.usage);
  }
  return {sum.bytes < no_quota ? static_cast<uint64_t>(sum.bytes) : no_quota, sum.volumes,
          sum.snapshots};
}

}  // namespace sp::map
