// Whether a node may be stopped now: what would wait for it until it is back. Pure, a function of
// the map and the time.
//
// Counted as away, beside the node: disks and voters that are down, and those of nodes in
// maintenance, which may be stopped at any moment. A disk set hangs on the node when it would be
// left with fewer complete copies than it needs. Copies that are still being filled do not count,
// so while a set recovers the answer is not yet. A band (map/coding.h) hangs on the node when fewer
// than k of its columns would be left, or more would be away than copies of a set may be.
//
// A whole room (map/rooms.h) is judged like one node, but may take both of its copies away.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

// By the time of the whole cluster. A clock from before the beginning was set back: by it the node
// would be missed by nobody for years.
constexpr int64_t maintenance_clock_slack_ms = 60'000;
inline bool is_in_maintenance(const Maintenance& row, int64_t now_ms) {
  return now_ms >= row.begun_ms - maintenance_clock_slack_ms && now_ms < row.until_ms;
}

struct StopLimits {
  uint32_t copies_min = 0;       // complete ones that stay; 0: enough for writes
  uint32_t copies_away_max = 1;  // of those that a set should have, however many are enough
  uint32_t voters_spare = 0;     // that may be lost besides
};

struct StopCheck {
  struct Hanging {  // disk sets of one template that has volumes
    std::string template_name;
    uint32_t copies = 0, needed = 0;
    bool always = false;       // with this many copies any stop makes them wait
    std::vector<SetId> sets;   // that need a copy on the node
    uint32_t recovering = 0;   // of them: waiting helps
    std::vector<DiskId> away;  // other disks that they miss
  };
  struct HangingBands {  // of one coded template that has volumes
    std::string template_name;
    uint32_t data = 0, needed = 0;  // k, and how many columns have to stay
    std::vector<SetId> bands;       // that need a column on the node
    uint32_t filling = 0;           // of them: waiting helps
    uint32_t crowded = 0;           // of them: the node has more than one of their columns
    std::vector<DiskId> away;       // other disks that they miss
  };
  std::vector<NodeId> nodes;  // that are to stop
  std::string room;           // not empty: they are all nodes of this room
  std::vector<Hanging> hanging;
  std::vector<HangingBands> hanging_bands;
  bool votes = false;
  uint32_t voters = 0, voters_left = 0, voters_needed = 0;
  std::vector<NodeId> voters_away;     // without the node itself
  std::vector<NodeId> in_maintenance;  // other nodes
  std::vector<VolumeId> attached;      // there: they go nowhere else by themselves
  bool is_down = false;                // already
  bool management_passes_on = false;   // it is active there, and goes on elsewhere
  bool management_ends = false;        // no other one is up

  bool quorum_hangs() const { return votes && voters_left < voters_needed; }
  bool may_stop() const { return hanging.empty() && hanging_bands.empty() && !quorum_hangs(); }
};

// The node is known.
StopCheck check_stop(const Map& map, NodeId node, int64_t now_ms, const StopLimits& limits = {});
// The room has a node.
StopCheck check_room_stop(const Map& map, std::string_view room, int64_t now_ms);
// The room has nodes, and all of them are.
bool is_room_in_maintenance(const Map& map, std::string_view room, int64_t now_ms);

}  // namespace sp::map
