// Where the disk sets of a template belong: placement (map/placement.h) with what the map says of
// its disks. Pure; the same on every node.
//
// A disk that is being drained gets nothing, and others get what it has. When that is paused, it
// keeps the copies that have not left it, and still gets no others.
#pragma once
#include <functional>

#include "cluster/map/map.h"
#include "cluster/map/placement.h"
#include "cluster/map/retarget.h"

namespace sp::map {

// From this level on, a group that was split or has more sets than this is placed by the rules of
// PlacementRequest::wide.
constexpr uint32_t level_of_wide_placement = 9, narrow_sets_max = 2048;
constexpr bool is_placed_wide(uint32_t feature_level, uint32_t set_count, bool was_split) {
  return feature_level >= level_of_wide_placement && (was_split || set_count > narrow_sets_max);
}

// From these levels on, PlacementRequest::displaces holds, and a disk that returns with another
// size gets the share of that size.
constexpr uint32_t level_of_displacing = 10, level_of_resized_disks = 10;

// While the number of sets is being doubled, the halves of a split set move together. So all that
// is placed has one size, and the first placement after the doubling can tell from the sets alone
// whether their shares followed the weights.
// Of a coded group: the targets once all columns are where they are wanted.
// `back`: a disk whose draining was cancelled. What has not left it stays, and it gets its share.
// `by_weight`: disks stand elsewhere than they did, so shares that fitted that do not count.
// `columns_to`: as `only_to` of map/bands.h.
PlacementResult place_group(const Map& map, GroupId group, DiskId back = 0, bool by_weight = false,
                            DiskId columns_to = 0);

// The same for healing. Disks that are down get no further copies, and a set of which no complete
// copy is up gets an empty list.
PlacementResult place_healed_group(const Map& map, GroupId group);

// Whether the disk may have the copy at this place of a set, 0 being the primary's.
bool may_hold(const Map& map, const AllocationGroup& group, size_t place, DiskId disk);

// Why a set of this group whose target is `before` may not get `after`; empty: it may.
std::string check_target(const Map& map, const AllocationGroup& group,
                         const std::vector<DiskId>& before, const std::vector<DiskId>& after);

// From this level on RetargetSets moves columns too: `set` is the column as stored_as() names it,
// and `before` and `after` have one disk each.
constexpr uint32_t level_of_balanced_columns = 9;
// Why the column may not move to this disk by a plan; empty: it may.
std::string check_column_target(const Map& map, const Band& band, size_t position, DiskId to);

// The target of the set if what is under way to it ended here: complete copies stay, where `stays`
// holds for their disk, in the place of those that are not complete yet.
std::vector<DiskId> without_moves(const Map& map, const DiskSet& set,
                                  const std::function<bool(DiskId)>& stays);

}  // namespace sp::map
