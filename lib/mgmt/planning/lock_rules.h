// Which snapshots get a lock (map/lock.h). Pure.
#pragma once
#include <map>
#include <string>

#include "backup/volumecare/policy.h"
#include "cluster/map/map.h"

namespace sp::mgmt {

bool has_locks(const care::Config& config);
// What the policies ask for a snapshot with these tags. 0: no lock.
uint64_t lock_minutes_for(const care::Config& config,
                          const std::map<std::string, std::string>& tags);
// For a new snapshot. The caller's tags never decide the length of a lock.
void ask_for_lock(const map::Map& map, std::map<std::string, std::string>& tags);

}  // namespace sp::mgmt
