// Suspension: a disk that is slow, or fails again and again, stays out of use for a growing time,
// unless it is needed. Any server proposes TakeDiskOut with `suspend` (storage/serve/copy_judge.h).
// The disk is down, but follows its sets in the background (storage/upkeep/joiner.h). Its own
// server ends the suspension (storage/serve/disk_guard.h). Pure.
#pragma once
#include <chrono>
#include <string>

#include "cluster/map/map.h"

namespace sp::map {

constexpr uint32_t level_of_suspension = 10;

bool is_suspended(const Map& map, DiskId disk);
// It is suspended, and its server is up.
bool is_following(const Map& map, DiskId disk);

// How long the disk has to stay out at least.
std::chrono::minutes suspension_time(const DiskCare& care);

// A set or band that takes no writes without the disk, or has no redundancy left that it could
// have with one disk less. Empty: there is none. The disk may be up or down.
std::string dependent_on(const Map& map, DiskId disk);

// Empty: the disk may be suspended.
std::string why_not_suspended(const Map& map, DiskId disk);

}  // namespace sp::map
