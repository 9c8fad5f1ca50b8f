// Whereabouts: which volumes of a cluster's recovery points live in other members of its system.
//
// The snapshots remember where their volume was found (care::tag::volume_at). So the volume does
// not count as deleted when it is renamed there, or when that member leaves or is forgotten.
// The client and the Estate outlive the task.
#pragma once
#include <set>
#include <string>

#include "api/async_client.h"
#include "api/calls/lists.h"
#include "backup/volumecare/plan.h"

namespace sp::keeper {

// The ids of the members that a lookup asks. Empty outside of a system.
std::set<std::string> members_in(const api::SpStatus::System& system);

// Enters what it finds into `living` and `places` of the estate.
Task<Status> locate_absent_volumes(api::AsyncClient& client, care::Estate& estate, care::Now now,
                                   std::set<std::string> members);

}  // namespace sp::keeper
