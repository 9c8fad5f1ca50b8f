// Locks: snapshots of recovery points that no command deletes for a time. From feature level 12 on.
//
// A lock does not end at a date, because any clock can be set. The *lock clock* counts minutes in a
// bucket. The active management service adds one when it has seen the same count for a minute of
// its monotonic clock (mgmt/jobs/lock_keeper.cc). So the count never runs faster than time, and it
// stops while no such service works. A lock is a tag that names the count at which it ends.
//
// The state keeps a locked snapshot. The API keeps its callers from the tag and from the bucket
// (mgmt/requests/lock_checks.h). Pure. The map must have its buckets.
#pragma once
#include <string>
#include <string_view>

#include "cluster/map/map.h"
#include "platform/base/result.h"

namespace sp::map {

constexpr uint32_t level_of_locks = 12;
constexpr char lock_bucket[] = "sp-locks", lock_clock_key[] = "minute";
constexpr char lock_tag[] = "sp-lock";
// Of a snapshot that keeps a locked one here, which has moved to another member of the system.
constexpr char stand_in_tag[] = "sp-stand-in";

struct Lock {
  uint64_t end = 0;      // on the lock clock
  uint64_t minutes = 0;  // what its policy has asked for
  std::string text() const;
  // Of this length, from now on. The minute that has begun does not count.
  static Lock from_now(const Map& map, uint64_t minutes);
};

uint64_t lock_clock(const Map& map);
Lock lock_in(const std::map<std::string, std::string>& tags);  // zeros: there is none
// How long the snapshot stays locked, in seconds of the lock clock. 0: it is not locked.
int64_t locked_for_s(const Map& map, const Volume& row);
bool is_locked(const Map& map, VolumeId id);

// All of these return Code::refused.
Error locked_error(const Map& map, const Volume& row);
Status check_not_locked(const Map& map, VolumeId id);
// A date may be removed or put off.
Status check_date_of_locked(const Map& map, VolumeId id, int64_t delete_at_s);
// The tags that a restore reads must stay. An empty value removes its tag.
Status check_tags_of_locked(const Map& map, VolumeId id,
                            const std::map<std::string, std::string>& changes);

}  // namespace sp::map
