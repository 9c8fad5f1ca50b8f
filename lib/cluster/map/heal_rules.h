// When the copies of disks that are down may be rebuilt on other disks, as far as the map tells it.
// The management service asks before it proposes HealDisks (map/healing.h), and the beacons ask
// again when they apply the command. Pure.
//
// Healing is a drain of disks that are down. DiskCare::healed_ms tells it from the drain of an
// administrator. Each template is healed by a command of its own. The group 0 stands for all
// templates, which are healed together or not at all below level_of_healing_by_template.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/healing.h"
#include "cluster/map/map.h"

namespace sp::map {

// Longer than the restart of a large host, with a firmware update.
constexpr uint32_t heal_after_s_default = 30 * 60;
constexpr uint64_t move_bytes_per_second_default = 100 << 20;

uint32_t heal_after_s(const Cluster& cluster);
// In bytes a second, of one server. 0: no limit, which holds below level_of_healing.
uint64_t move_rate(const Cluster& cluster);

bool is_healed(const Map& map, DiskId disk);  // its drain is one of HealDisks
// Holds only while HealDisks with `undo` computes the placement: the disk keeps its columns.
bool is_returning(const Map& map, DiskId disk);

// The drain of the disk, as far as it holds for this group.
Drain drain_for(const Map& map, DiskId disk, GroupId group);
// The row of one of the command's disks afterwards.
DiskCare healed_care(const Map& map, DiskId disk, const HealDisks& command);
bool is_down(const Map& map, const DiskSet& set);  // no complete copy is up

// The disks that are down, and on which placement still counts. Ascending.
std::vector<DiskId> disks_to_heal(const Map& map, GroupId group = 0);

enum class Hindrance : uint8_t {
  off,          // by the setting, or by the feature level
  only_copy,    // some data exists only on these disks
  fault_sets,   // a mass outage
  maintenance,  // of a node with disks
  paused,       // an administrator has paused the drain of one of the disks
  // Found by the management service (mgmt/planning/healing.h):
  delay,      // a disk has not been down for long enough
  placement,  // the other disks are in too few fault sets
  space,      // the other disks would be too full
  uncounted,  // it is not known how full they would be
};
struct Obstacle {
  Hindrance kind = Hindrance::off;
  std::string why;  // for people
};

// What forbids the healing of `disks`, which are among disks_to_heal(); nothing: the map allows it.
// If the group spans rooms, only outages and maintenance in the rooms of `disks` count.
std::optional<Obstacle> obstacle_to_healing(const Map& map, const std::vector<DiskId>& disks,
                                            int64_t now_ms, GroupId group = 0);

// Why a set or band of the group must not get the disks `after` for the disks `before`, while
// `healed` leave: one of those stays, or it would have fewer disks, nodes or fault sets, or fewer
// copies in a room. Empty: it may.
std::string why_not_healed_to(const Map& map, GroupId group, const std::vector<DiskId>& healed,
                              const std::vector<DiskId>& before, const std::vector<DiskId>& after);

// Some set or band lacks a copy or a column, which a disk that is up is getting.
bool is_rebuilding(const Map& map);

}  // namespace sp::map
