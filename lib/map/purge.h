// Purge: what is in the trash goes for good, by nobody's request. Such a command may be agreed
// late, after the volume was had back: so it names the deletion that it ends, and is stale without
// that. It is a TrashVolume with a date that is over by all clocks.
#pragma once
#include "map/trash.h"

namespace sp::map {

constexpr int64_t purged_ms = -1;

inline TrashVolume purge_of(const Trashed& row) { return {row.volume, row.deleted_ms, purged_ms}; }
inline bool is_purge(const TrashVolume& command) { return command.due_ms == purged_ms; }

}  // namespace sp::map
