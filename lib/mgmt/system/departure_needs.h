// The snapshots that a move to another member is copying, or will compare the next one with. If
// one is deleted, the copy of its volume starts again. So expiry and retention spare them:
// otherwise a volume whose oldest snapshot goes every hour might never be copied.
#pragma once
#include <set>

#include "cluster/map/departure.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

class Core;

// A move that another service has begun needs all the snapshots that it has now, until this service
// has heard from the destination. Later ones may expire.
void note_unknown_needs(Core& core);
std::set<VolumeId> snapshots_needed(Core& core, const map::Departure& departure);
std::set<VolumeId> snapshots_needed_by_moves(Core& core);

}  // namespace sp::mgmt
