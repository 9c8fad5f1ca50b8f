// What keeps a customer's volumes from another customer when a tenant is created or deleted, or a
// volume changes its tenant (cluster/map/owner.h). Thread rule: the reactor's.
#pragma once
#include <string>

#include "mgmt/planning/safeguards.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

// Of a new tenant: the highest that this member, or one that answers, has or would give.
Task<Result<uint32_t>> choose_generation(Context& context, std::string tenant);
// Code::refused if the customer has a volume or snapshot in another member.
Task<Status> check_unused_elsewhere(Context& context, std::string tenant);

// It is a risk if a host of a former owner could still use the volume or one of its snapshots.
Status check_access_ends(const Context& context, const map::Volume& volume,
                         const std::string& tenant, Safeguards& safeguards);

}  // namespace sp::mgmt
