// What happens when disks are drained, or go to other servers. Beside state/apply.h.
#pragma once
#include <set>
#include <string>

#include "cluster/map/placement.h"
#include "cluster/map/retarget.h"
#include "consensus/state/draft.h"
#include "platform/base/result.h"

namespace sp::state {

// The copies of the disk go where they have to by its row, or stay. Refused when others cannot take
// them.
Status place_drained(Draft& draft, DiskId disk);

// Erases the disk's row of DiskCare, which exists, if the row says nothing.
void drop_if_idle(Draft& draft, DiskId disk);

// Servers that are down and whose disks others have: nobody is to miss them.
void forget_idle_servers(Draft& draft);

// The allocation groups whose templates name one of these placement groups.
std::set<GroupId> groups_placed_in(const Draft& draft,
                                   const std::set<std::string>& placement_groups);

// One entry of RetargetSets that names a column (map/group_placement.h).
Status retarget_column(Draft& draft, const map::SetTarget& wanted);

// Gives the sets and bands of the group these disks. A set with an empty list stays as it is.
void follow_placement(Draft& draft, GroupId group, map::PlacementResult result);

// place_group and place_groups_of; the rest as of map::place_group.
void place_with(Draft& draft, GroupId group, DiskId back, bool by_weight = false,
                DiskId columns_to = 0);
void place_groups_with(Draft& draft, const std::set<std::string>& placement_groups, DiskId back,
                       bool by_weight = false);
// A node has another room.
void place_groups_in_rooms(Draft& draft);

}  // namespace sp::state
