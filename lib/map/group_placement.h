// Where the disk sets of a template belong: placement (map/placement.h) with what the map says of
// its disks. Pure; the same on every node.
//
// A disk that is being drained gets nothing, and others get what it has. When that is paused, it
// keeps the copies that have not left it, and still gets no others.
#pragma once
#include <functional>

#include "map/map.h"
#include "map/placement.h"
#include "map/retarget.h"

namespace sp::map {

// Of a coded group: the targets once all columns are where they are wanted.
// `back`: a disk whose draining was cancelled. What has not left it stays, and it gets its share.
// `by_weight`: disks stand elsewhere than they did, so shares that fitted that do not count.
PlacementResult place_group(const Map& map, GroupId group, DiskId back = 0, bool by_weight = false);

// Whether the disk may have the copy at this place of a set, 0 being the primary's.
bool may_hold(const Map& map, const AllocationGroup& group, size_t place, DiskId disk);

// Why a set of this group whose target is `before` may not get `after`; empty: it may.
std::string check_target(const Map& map, const AllocationGroup& group,
                         const std::vector<DiskId>& before, const std::vector<DiskId>& after);

// The target of the set if what is under way to it ended here: complete copies stay, where `stays`
// holds for their disk, in the place of those that are not complete yet.
std::vector<DiskId> without_moves(const Map& map, const DiskSet& set,
                                  const std::function<bool(DiskId)>& stays);

}  // namespace sp::map
