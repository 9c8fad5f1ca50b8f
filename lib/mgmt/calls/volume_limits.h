// The limits that a request gives to a volume: its own, those of the class that the tag qc names
// (cluster/map/limit_rules.h), and temporary ones. Thread rule: one reactor.
#pragma once
#include "api/calls/volumes.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

// `limits` are those that the new volume gets without a class. `home` is its template.
Status settle_new_limits(Context& context, const LimitsWish& wish, const std::string& home,
                         const Schema::Tags& tags, map::Limits& limits);
// Sets the limits and the temporary limits of `update`.
Status settle_limits(Context& context, const VolumeUpdate& request, const map::Volume& volume,
                     const std::string& home, map::UpdateVolume& update);

}  // namespace sp::mgmt
