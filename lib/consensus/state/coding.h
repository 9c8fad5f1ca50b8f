// What other commands do to codings and bands (map/coding.h). Beside state/apply.h.
#pragma once
#include <set>
#include <string>
#include <vector>

#include "consensus/state/draft.h"
#include "platform/base/result.h"

namespace sp::state {

// Placement wants the columns of the group there, by band. A new band has them there at once.
void want_columns(Draft& draft, GroupId group, const std::vector<std::vector<DiskId>>& wanted);
// Sets that stayed with one of these disks, which are down, for its column wait for it no more.
void leave_columns_behind(Draft& draft, const std::set<DiskId>& disks);

// "band 1.5 and 3 more" that would have fewer than k columns without the disk; empty: none.
std::string bands_that_need(const Draft& draft, DiskId disk);
// What the disk, which is down, held in the group (0: in all) is gone. Returns the groups of it.
std::set<GroupId> lose_columns(Draft& draft, DiskId disk, GroupId group = 0);

// By coded group: in how many fault sets it has disks for columns.
std::map<GroupId, uint32_t> room_for_columns(const Draft& draft);
// Refused, in the name of `who`, when a group has fewer than `before`, and too few.
Status check_room_for_columns(const Draft& draft, const std::string& who,
                              const std::map<GroupId, uint32_t>& before);

// Ends the codings that are undone under these ids, and returns how many.
size_t end_codings(Draft& draft, const std::vector<VolumeId>& endings);
void erase_coding(Draft& draft, GroupId group);

// Likewise for the sets that are about to split (Coding::thawing).
size_t end_thawings(Draft& draft, const std::vector<VolumeId>& empty);

}  // namespace sp::state
