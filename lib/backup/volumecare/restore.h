// Restorer: creates volumes from the snapshots of recovery points, with their owners and limits.
//
// The data matter most. A volume whose tenant is not here is created without one, and keeps its
// owner in a tag. That causes a warning.
// Thread rule: that of the Session. The Estate outlives it, and it outlives its tasks.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "backup/volumecare/session.h"

namespace sp::keeper {

// Of a volume that stands beside its original: the slot of its point.
constexpr char clone_of_tag[] = "vc-clone-of";

class Restorer {
 public:
  enum class Purpose : uint8_t {
    restore,    // a quota refuses a volume that takes the place of another
    plan,       // beyond its quota, a tenant counts as absent
    rehearsal,  // the volume has no owner
  };

  Restorer(Session session, const care::Estate& estate, Purpose purpose)
      : session_(std::move(session)), estate_(estate), purpose_(purpose) {}

  // Returns the global id. `machine`: the one that the volume is to join.
  Task<Result<std::string>> create(care::Row snapshot, std::string name, care::Tags tags,
                                   const care::Entity* machine = nullptr);
  // The same for this tenant, whoever owns the snapshot. An empty `tenant` means no tenant, and
  // a missing one that of the snapshot in this cluster.
  Task<Result<std::string>> create_for(care::Row snapshot, std::string name, care::Tags tags,
                                       std::optional<std::string> tenant);
  // Code::refused: this cluster has no tenant that is this owner.
  Task<Status> check_owner(map::Owner owner);

 private:
  bool shares_tenants_with_sender(const care::Row& snapshot) const;

  Session session_;
  const care::Estate& estate_;
  Purpose purpose_;
  std::optional<std::map<std::string, map::Owner>> tenants_;  // read when first needed
};

}  // namespace sp::keeper
