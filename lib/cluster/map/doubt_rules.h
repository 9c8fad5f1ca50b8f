// What has to wait while a move is in doubt (Departure::is_in_doubt). Pure.
#pragma once
#include "cluster/map/command.h"
#include "cluster/map/map.h"

namespace sp::map {

// Whether a move that is in doubt may have taken this volume or snapshot.
bool may_have_moved(const Map& map, VolumeId volume);
// Whether the command is about such a move, or about one of its volumes or snapshots.
bool concerns_doubt(const Map& map, const Command& command);

}  // namespace sp::map
