// The trash (map/trash.h) while a command is applied.
#pragma once
#include "cluster/map/command.h"
#include "consensus/state/draft.h"
#include "platform/base/result.h"

namespace sp::state {

// Code::not_found for a command about what is in the trash, unless it takes it out of there.
// Code::transient for a command about a row that a move between members hides.
Status check_not_in_trash(const Draft& draft, const map::Command& command);
bool drop_oldest_trashed(Draft& draft);  // for good; false: there is none
void drop_trash_of(Draft& draft, GroupId group);

// All rows of a volume or snapshot that nobody needs.
void drop_volume_rows(Draft& draft, VolumeId volume);
// Neither attached, nor part of something that is going on.
Status check_deletable(Draft& draft, VolumeId volume);

}  // namespace sp::state
