// SpPurge and SpSnapshotRedate: changes by programs that have looked some time before, such as
// VolumeCare and the receiver of a site. A request repeats what was seen, and is answered with
// versionMismatch when that is not so any more (map/premise.h).
#pragma once
#include "api/value.h"
#include "backup/volumecare/point.h"

namespace sp::api {

// One object: an element of "volumes" of SpPurge, or "seen" of SpSnapshotRedate.
Json& put_seen(Json& json, const care::Row& row, bool snapshot);

}  // namespace sp::api
