// Placement: which disks hold which set, computed from disks, weights and fault sets alone (no
// state, no randomness beyond hashes of ids), so that anyone can recompute it. Shares within 2 % of
// weight at 256 sets and more; copies in different fault sets; the least data moved when disks come
// and go. Beacons of different releases have to agree, so the result for a request never changes.
#pragma once
#include <string>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

struct PlacementDisk {
  DiskId id = 0;
  uint64_t weight = 0;  // capacity in bytes; 0 is never placed on
  NodeId node = 0;
  std::string fault_set;  // never empty here: the node's own name when it has none
  bool keeps = false;     // what it has of `current`, and gets nothing
};

struct PlacementRequest {
  uint32_t set_count = 0;
  uint32_t copies = 3;
  GroupId group = 0;                // seeds the hashes
  std::vector<PlacementDisk> all;   // candidates of the middle copies
  std::vector<PlacementDisk> tail;  // candidates of the copy that serves reads (the primary)
  std::vector<PlacementDisk> head;  // candidates of the first copy
  std::vector<std::vector<DiskId>>
      current;  // the placement now, or empty: moves are kept to the least needed
  // Disks that hold copies keep their shares of them, whatever their weights are; others get theirs
  // by weight. `anew`: likewise, though it holds some.
  bool keep_shares = false;
  DiskId anew = 0;
  // By set, or empty: these lead, whatever their shares are (map/bands.h). 0: any.
  std::vector<DiskId> primaries;
  // The rules for groups that are large or were split, from feature level 9 on. Rounding favours
  // what disks hold, disks give up first the sets whose partners they have in other sets too, and
  // a vacancy costs the same time however many disks there are.
  bool wide = false;
  // A copy moves if its fault set is the only one for a copy with other candidates.
  bool displaces = false;
  // A copy beside another one moves if the set would otherwise leave a fault set or a node unused.
  bool spreads = false;
  bool nodes_are_drives = false;  // of one server; only the warning differs
};

struct PlacementResult {
  std::vector<std::vector<DiskId>>
      sets;  // by index; [0] is the primary; fewer than `copies` when there are too few disks
  std::string warning;  // degraded: too few fault sets, nodes or disks; empty when all is well
  std::vector<std::vector<DiskId>> columns;  // of a coded group, by band: where they are wanted
};

PlacementResult place(const PlacementRequest& request);
// Whether the disks have the shares of `current` that their weights give them. If not, somebody has
// balanced them by what they hold (map/balance.h), or weights have changed since. With `wide`
// any rounding counts, also that of half as many sets if each of these was split in two.
bool follows_weights(const PlacementRequest& request);

}  // namespace sp::map
