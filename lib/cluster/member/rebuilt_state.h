// Whether a service that has run on through a rebuild of the agreed state (sp-state(8)) may follow
// the rebuilt state, although that lacks the last changes which the service has seen.
#pragma once
#include <map>
#include <tuple>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/map/rows.h"
#include "platform/io/clock.h"

namespace sp::member {

enum class RebuiltState : uint8_t {
  follow,
  // No disk has accepted the state yet, so a second rebuild may undo it. A client that had
  // followed it could lose an attachment for nothing, and would refuse the second state.
  wait,
  refuse,
};

// For each volume that a client has attached, the index of the map from which it knows the place
// and the size that the volume has now. A rebuilt state with that index has them too. If it shows
// others, they were changed after the rebuild, while the service was not connected yet.
class WritePlaces {
 public:
  void note(const map::Map& map, const ServiceId& self);  // the whole map is new
  void note(const map::Map& map, const ServiceId& self, const std::vector<map::Change>& changes);
  bool is_known_at(VolumeId volume, uint64_t index) const;

  // The beacons have granted a lease, while the map of the service has this index.
  void note_lease(io::Instant now, uint64_t index);
  // The cluster has worked for seconds after this index. Disks that lack it may be old copies.
  uint64_t settled_index() const { return settled_index_; }

 private:
  struct Place {
    std::tuple<uint64_t, GroupId, VolumeId, VolumeId> facts;
    uint64_t since = 0;
  };
  void note_volume(const map::Map& map, const map::AttachmentKey& key);

  std::map<VolumeId, Place> places_;
  uint64_t settled_index_ = 0, settling_index_ = 0;
  io::Instant settling_since_;
};

// `own`: the last map of the service. `other`: a map that does not have `own` in its past. Both may
// be a client's part. It is refused unless
//  - it was rebuilt from a state a few changes before `own`, so that no number is used twice;
//  - the service is no server, whose disks may have acted on the lost changes; and
//  - each volume that the service goes on writing still has the place where its writes went.
RebuiltState judge_rebuilt_state(const map::Map& own, const map::Map& other, const ServiceId& self,
                                 const WritePlaces& places = {});

// Tells apart two rebuilds that have the same incarnation. 0: the map has no eras.
uint64_t id_of_incarnation(const map::Map& map);

}  // namespace sp::member
