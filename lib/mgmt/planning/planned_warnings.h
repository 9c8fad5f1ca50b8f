// What sp-status says of planned work: nodes in maintenance, and disks that are being emptied.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "api/findings.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

// The row of a maintenance outlasts its time. This remembers which nodes were seen complete after
// that time, so that a later failure is not taken for an overrun. A job calls follow().
struct EndedMaintenance {
  std::map<NodeId, int64_t> until_ms;
  void follow(const map::Map& map, int64_t now_ms);
  bool contains(const map::Maintenance& row) const;
};

void planned_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                      const EndedMaintenance& ended, int64_t now_ms, Findings& findings);

// " in room east", for advice about copies that cannot leave the room of the disk. Otherwise empty.
std::string in_room_of(const map::Map& map, DiskId disk);

// Whether nobody is surprised that the node is down, nor what is there: that is said once, by
// planned_warnings.
bool is_expected_down(const map::Map& map, NodeId node, int64_t now_ms);

// Whether all copies that the set lacks are on such nodes.
bool lacks_only_expected(const map::Map& map, const map::DiskSet& set, int64_t now_ms);

// How far a disk is that is being drained; `used`: bytes that it holds.
struct Draining {
  uint64_t sets = 0;                        // that still have a copy there
  uint64_t stuck = 0;                       // of them: they have nowhere to go
  uint64_t columns = 0, columns_stuck = 0;  // likewise, of bands
  uint64_t bytes = 0;
  uint64_t seconds = 0;   // about, from now; 0 while it waits
  std::string waits_for;  // for people; empty if the drain can end as things are
  bool empty() const { return sets == 0 && columns == 0; }
};
Draining draining(const map::Map& map, DiskId disk, uint64_t used);

// About how long it takes until a disk has got, or given, so much beside its other work.
uint64_t seconds_to_copy(const map::Disk& disk, uint64_t bytes);
// The least time in which the primaries of these sets may send so much (map::move_rate).
uint64_t seconds_at_move_rate(const map::Map& map, const std::vector<SetId>& sets, uint64_t bytes);

}  // namespace sp::mgmt
