// Calendar: takes snapshots that are to live for a day, while clocks show anything, and sees that
// none is deleted before. At the end it deletes them itself.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <cstdint>
#include <memory>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

// `count` snapshots exist at a time. From feature level 8 on, `reprieves` more are to live for a
// second, and get their day when that is about over.
std::unique_ptr<Actor> make_calendar(Cluster& cluster, uint32_t count, uint32_t reprieves);

}  // namespace sp::sim
