// What protects recovery points from the callers of the API, and from the expiry of snapshots.
// Pure functions of the map.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/command.h"
#include "mgmt/planning/volume_index.h"

namespace sp::mgmt {

// The volumes and snapshots that the command deletes, or moves to the trash.
std::vector<VolumeId> deleted_by(const map::Command& command);

// A snapshot of a recovery point, or its copy on a lower tier.
bool is_of_point(const map::Map& map, VolumeId id);
// The snapshot has a hold, or another snapshot of its point has one.
bool is_held(const map::Map& map, const VolumeIndex& index, VolumeId snapshot);

// Why the command needs the role admin. Empty: recovery points are no reason for that.
std::string why_points_need_admin(const map::Map& map, const map::Command& command);
// For every caller. Code::refused: the command would end a snapshot that is held. Code::invalid: it
// would make a point end with its volume.
Status check_points_stay(const map::Map& map, const VolumeIndex& index,
                         const map::Command& command);

}  // namespace sp::mgmt
