// Restorer: creates volumes from the snapshots of recovery points, with their owners and limits.
//
// The data matter most. A volume whose tenant is not here is created without one, and keeps its
// owner in a tag. Limits of a higher feature level are left out. Both are said on standard error.
// Thread rule: the command's. The Cluster and the Estate outlive it.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "tools/vcctl/cluster.h"

namespace sp::vcctl {

class Restorer {
 public:
  enum class Purpose : uint8_t {
    restore,    // a quota refuses it
    plan,       // beyond its quota, a tenant counts as absent
    rehearsal,  // the volume has no owner
  };

  Restorer(Cluster& cluster, const care::Estate& estate, Purpose purpose)
      : cluster_(cluster), estate_(estate), purpose_(purpose) {}

  // Returns the global id. `machine`: the one that the volume is to join.
  Result<std::string> create(const care::Row& snapshot, const std::string& name, care::Tags tags,
                             const care::Entity* machine = nullptr);
  // Code::refused: this cluster has no tenant that is this owner.
  Status check_owner(const map::Owner& owner);

 private:
  bool shares_tenants_with_sender(const care::Row& snapshot) const;
  Result<std::string> clone(const care::Row& snapshot, const std::string& name,
                            const care::Tags& tags, const std::string& tenant);

  Cluster& cluster_;
  const care::Estate& estate_;
  Purpose purpose_;
  std::optional<std::map<std::string, map::Owner>> tenants_;  // read when first needed
};

}  // namespace sp::vcctl
