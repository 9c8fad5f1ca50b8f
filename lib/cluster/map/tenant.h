// Tenants: the owners of volumes (Volume::tenant), with their quotas and what they may use. A row
// type like those in map/map.h, and its commands. A tenant keeps its name.
#pragma once
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "cluster/map/io_limits.h"
#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_owners = 10;
constexpr uint32_t tenants_max = 16384, former_tenants_max = 4 * tenants_max;
constexpr uint64_t no_quota = INT64_MAX;

struct Tenant {
  std::string name;
  std::string prefix;             // of the names that its tokens give; empty: none
  uint64_t bytes_max = no_quota;  // the sum of the sizes of its volumes
  uint64_t volumes_max = no_quota;
  uint64_t snapshots_max = no_quota;
  std::string templates;  // that it may use, separated by spaces; empty: all
  bool uses_all_nodes = false;
  std::vector<NodeId> nodes;     // where it may attach volumes
  std::vector<uint32_t> hosts;   // that it may export to: TargetHost::number
  std::vector<VolumeId> images;  // snapshots of others that it may clone
  bool may_set_limits = false;
  uint32_t generation = 0;  // how many customers had the name before (map/owner.h)
  std::string policies{};   // of VolumeCare that it may choose, separated by spaces; empty: all
  Rates rates{};            // the limits of all its volumes together
};

// The name of a deleted tenant. Of too many, the oldest are forgotten.
struct FormerTenant {
  std::string name;
  uint32_t generation = 0;  // the highest that was deleted
  uint64_t deleted_index = 0;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Tenant>
void fields(V& v, R& row) {
  v("name", row.name);
  v("prefix", row.prefix);
  v("bytes_max", row.bytes_max);
  v("volumes_max", row.volumes_max);
  v("snapshots_max", row.snapshots_max);
  v("templates", row.templates);
  v("all_nodes", row.uses_all_nodes);
  v("nodes", row.nodes);
  v("hosts", row.hosts);
  v("images", row.images);
  v("may_set_limits", row.may_set_limits);
  v.since(10, "generation", row.generation);
  v.since(10, "policies", row.policies);
  v.since(level_of_fine_limits, "limits", row.rates);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, FormerTenant>
void fields(V& v, R& row) {
  v("name", row.name);
  v("generation", row.generation);
  v("deleted_index", row.deleted_index);
}

// A quota may be below the usage. Then only growth is refused.
struct PutTenant {
  Tenant row;
  bool create = true;
};
// Refused while it has volumes, snapshots or tokens. What it has in the trash becomes nobody's.
struct DeleteTenant {
  std::string name;
};
// Of a snapshot, or of a volume and its snapshots.
struct SetVolumeTenant {
  VolumeId volume = 0;
  std::string tenant;  // empty: none
};

}  // namespace sp::map
