// TenantSums: usage_of_tenant() of all tenants. It follows a map change by change, so that a
// question reads no other rows. Thread rule: one thread.
#pragma once
#include <set>
#include <unordered_map>

#include "cluster/map/tenant_rules.h"

namespace sp::map {

// The volume or snapshot that the change is about, if it can change what that one is; else 0.
VolumeId volume_changed_by(const Change& change);

class TenantSums {
 public:
  explicit TenantSums(const Map& map);
  void follow(const Map& map, const std::vector<Change>& changes);  // the map has all of them

  // `changed`: the rows that the map has changed since follow().
  TenantUsage of(const Map& map, const std::string& tenant,
                 const std::set<VolumeId>& changed = {}) const;

 private:
  struct Sum {
    __extension__ unsigned __int128 bytes = 0;
    uint64_t volumes = 0, snapshots = 0;

    void add(const TenantUsage& usage);
    void subtract(const TenantUsage& usage);
  };
  struct Share {
    std::string tenant;
    TenantUsage usage;
  };
  static Share share_of(const Map& map, VolumeId id);
  void count(const Map& map, VolumeId id);

  uint32_t feature_level_;  // it decides which snapshots count
  std::map<std::string, Sum> sums_;
  std::unordered_map<VolumeId, Share> shares_;  // only of rows that count
};

}  // namespace sp::map
