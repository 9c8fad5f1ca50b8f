// Taking snapshots through the API: from the command that opens the cut to the moment at which they
// can be used, or are known not to be.
#pragma once
#include <vector>

#include "mgmt/requests/context.h"

namespace sp::mgmt {

// The item's volume must exist. An item without a name gets a free one.
void add_to_cut(Context& context, map::OpenCut& open, map::OpenCut::Item item);

// Proposes `open`, and waits until the cut is closed as taken. Yields the ids of the snapshots, in
// the order of the items. Ends the turn as soon as the cut is open. `needs_objects`: Code::no_space
// if the writes after it could reach the limit of a disk (planning/object_room.h).
Task<Result<std::vector<VolumeId>>> take_snapshots(Context& context, map::OpenCut open,
                                                   bool needs_objects = true);

// The same for a volume that becomes a snapshot itself.
Task<Status> freeze_volume(Context& context, map::FreezeVolume freeze);

}  // namespace sp::mgmt
