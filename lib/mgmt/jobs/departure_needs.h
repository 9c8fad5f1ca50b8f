// The snapshots that a move to another member is copying, or will compare the next one with. If
// one is deleted, the copy of its volume starts again. So expiry and retention spare them:
// otherwise a volume whose oldest snapshot goes every hour might never be copied.
#pragma once
#include <set>

#include "cluster/map/departure.h"

namespace sp::api {

struct Core;

// Until this service has heard from the destination, a move that has begun needs all its snapshots.
std::set<VolumeId> snapshots_needed(const Core& core, const map::Departure& departure);
std::set<VolumeId> snapshots_needed_by_moves(const Core& core);

}  // namespace sp::api
