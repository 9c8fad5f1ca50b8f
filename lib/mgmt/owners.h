// What keeps a customer's volumes from another customer when a tenant is created or deleted, or a
// volume changes its tenant (cluster/map/owner.h). Thread rule: the reactor's.
#pragma once
#include <functional>
#include <string>

#include "mgmt/calls.h"

namespace sp::api {

// Of a new tenant: the highest that this member, or one that answers, has or would give.
void choose_generation(const ContextPtr& context, const std::string& tenant,
                       const std::function<void(uint32_t)>& then);
// Runs `then` if the customer has nothing in other members. Otherwise the request fails.
void unless_used_elsewhere(const ContextPtr& context, const std::string& tenant,
                           const std::function<void()>& then);

// Code::refused if a host of a former owner could still use the volume or one of its snapshots.
Status check_access_ends(const map::Map& map, const map::Volume& volume, const std::string& tenant);

}  // namespace sp::api
