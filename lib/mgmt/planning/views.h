// Views: rows of the map as the objects that sp-api(7) describes, and what follows from the rows of
// disk sets about volumes.
#pragma once
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "api/fields.h"
#include "api/value.h"
#include "cluster/map/map.h"
#include "mgmt/planning/usage.h"

namespace sp::mgmt {

struct Caller;
class VolumeIndex;

// The number by which clients know a server: node + 1000 * (instance - 1).
uint32_t server_number(ServiceId id);

uint64_t objects_of(const map::Volume& volume);
void put_limits(Json& json, const map::Limits& limits);  // bw, iops, limitType
void put_rates(Json& json, const map::Rates& rates);     // those that are set
void put_temporary_limits(Json& json, const map::Volume& volume);
std::string_view policy_group(const std::string& name,
                              const map::Template& row);  // placeAll where a place is not set

// What a disk set is doing.
struct SetState {
  bool serves = false;      // its primary is up and the epoch is activated
  bool soon = false;        // not yet, but its primary is up
  bool degraded = false;    // fewer complete copies than the template wants
  bool migrating = false;   // a complete copy is not where placement wants it
  bool recovering = false;  // a copy is being brought up to date
  const map::DiskSet* set = nullptr;
  const map::Band* band = nullptr;  // where that lacks columns; SetStates alone looks
};
SetState state_of(const map::Map& map, const map::DiskSet& set, uint32_t copies);

// The sets of all groups, looked at once; then each volume costs as little as its number of sets
// that are not as they should be.
class SetStates {
 public:
  explicit SetStates(const map::Map& map);

  struct Summary {
    uint64_t objects = 0, down = 0, soon = 0, degraded = 0, migrating = 0,
             recovering = 0;                // objects of the volume
    std::set<DiskId> down_disks;            // not serving, of its sets
    std::set<DiskId> missing_disks;         // that sets which do not serve wait for
    std::set<DiskId> missing_target_disks;  // wanted by placement, not serving
  };
  Summary of(const map::Volume& volume) const;
  const std::vector<SetState>& group(GroupId group) const;

 private:
  // A set that is not as it should be, and those of its disks that do not serve.
  struct Trouble {
    uint16_t index = 0;
    std::set<DiskId> down, missing, missing_target;  // as of Summary
  };
  void add_band(const map::Band& band);
  void find_troubles(GroupId group);
  const map::Map& map_;
  std::map<GroupId, std::vector<SetState>> groups_;
  std::map<GroupId, std::vector<Trouble>> troubles_;
};

// SnapshotRebase leaves this tag: the highest layer whose snapshot counts as the parent, 0 for
// none. The snapshot's id is in its name, so it means nothing on a copy.
std::string rebase_tag(const map::Map& map, VolumeId snapshot);

// The snapshots that volumes and snapshots stand on.
class Parents {
 public:
  // `viewer`: who is told; null: somebody who sees everything. All three outlive this object.
  Parents(const map::Map& map, const VolumeIndex& index, const Caller* viewer = nullptr)
      : map_(map), index_(index), viewer_(viewer) {}
  bool is_seen(VolumeId volume) const;
  bool is_held(VolumeId volume) const;  // both as in mgmt/planning/scope.h
  // The nearest one that there is, by the name that clients use; empty: none.
  std::string of(VolumeId volume) const;

 private:
  const map::Map& map_;
  const VolumeIndex& index_;
  const Caller* viewer_;
};

// Bytes of one copy that would be free without it. What it holds: mgmt/planning/holdings.h.
uint64_t freed_without(const Usage& usage, VolumeId volume);

// Members that all descriptions of a volume share (those of VolumeSummary), into an open object; of
// a snapshot those of SnapshotSummary.
void put_volume(Json& json, const map::Map& map, const Parents& parents, const map::Volume& volume);
// The members of that which say how an accepted loss of data concerns it. Mostly there are none.
void put_losses(Json& json, const map::Map& map, const map::Volume& volume);
void put_lock(Json& json, const map::Map& map, const map::Volume& snapshot);  // lockedFor
void put_owner(Json& json, const map::Map& map, const map::Volume& volume);
// How many objects of the volume are on the set of this index, of `set_count` in its group.
uint64_t objects_on(const map::Map& map, const map::Volume& volume, uint64_t set_count,
                    uint64_t index);
// Calls `each(disk set, number of objects of the volume on it)` in order of the sets.
template <class Function>
void for_each_set(const map::Map& map, const map::Volume& volume, Function each);

// Implementation.
template <class Function>
void for_each_set(const map::Map& map, const map::Volume& volume, Function each) {
  const auto group = map.groups.find(volume.group);
  if (group == map.groups.end()) return;
  const uint64_t count = group->second.set_count;
  for (uint64_t index = 0; index < count; ++index)
    if (const uint64_t objects = objects_on(map, volume, count, index); objects > 0)
      each(static_cast<uint16_t>(index), objects);
}

}  // namespace sp::mgmt
