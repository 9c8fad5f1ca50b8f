// Administrators: what people and integrations do with a cluster while things fail: they create,
// change and delete volumes, templates and pairs of a bucket through the API, several at a time,
// each at the management service that it likes best, and look at what is there. Everything that
// they are told goes to a Success.
//
// Runs in the world, outside of any host. Volumes of theirs carry the tag "made"; nobody works on
// them, and the last thing that they do is to delete them.
#pragma once
#include <memory>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

// `pause_mean`: between two calls of one of them. After clear() they finish their calls, delete
// their volumes, and look at everything once more.
std::unique_ptr<Actor> make_administrators(Cluster& cluster, uint32_t count,
                                           io::Duration pause_mean);

}  // namespace sp::sim
