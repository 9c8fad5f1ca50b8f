// What API calls do with volumes and snapshots that are deleted and can be had back (map/trash.h).
#pragma once
#include "mgmt/requests/context.h"

namespace sp::mgmt {

// DeleteVolume, or TrashVolume where it is to be kept for ApiOptions::keep_deleted.
map::Command deletion_of(Context& context, VolumeId id, bool at_once);
void log_deletion(Context& context, const std::string& name, bool kept);

}  // namespace sp::mgmt
