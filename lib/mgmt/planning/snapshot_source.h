// The volume to which lists and bills count a snapshot. It is the one that the snapshot was taken
// of. But a recovery point on a lower tier was taken of a scratch volume
// (backup/sites/tier_copy.h), and its tags name the real one. No tenant can set those tags. Pure.
#pragma once
#include <optional>
#include <set>

#include "cluster/map/global_id.h"
#include "cluster/map/map.h"

namespace sp::mgmt {

class VolumeIndex;

// Nothing: the snapshot is no part of a recovery point on a lower tier.
std::optional<map::GlobalId> volume_of_moved_point(const map::Volume& snapshot);
// Whatever the volume was rolled back to since. Also those that lists do not show.
std::set<VolumeId> snapshots_taken_of(const map::Map& map, const VolumeIndex& index,
                                      VolumeId volume);
// Also the copy that waits beside its original counts to the volume of that.
map::GlobalId billed_volume_of(const map::Map& map, const map::Volume& snapshot);
// Null: there is no such row, or it was born in another member.
const map::Volume* row_born_here(const map::Map& map, const map::GlobalId& id);

}  // namespace sp::mgmt
