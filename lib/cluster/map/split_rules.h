// When the disk sets of a group split, and which rows that gives (map/split.h). Pure.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/map/split.h"
#include "platform/base/set_span.h"

namespace sp::map {

// With fewer copies on each disk, the disks fill unevenly, and few of them share in a rebuild. More
// sets are not better: each is another three disks that must not fail together.
constexpr uint32_t copies_per_disk_least = 24;
// A group that began with fewer sets was given that number on purpose.
constexpr uint32_t default_sets_least = 64;
// No group splits by itself beyond this many sets in the cluster.
constexpr uint32_t cluster_sets_max = 1U << 18;

// That the template of the group places copies on.
size_t disk_count_of(const Map& map, const AllocationGroup& group);
// The least power of two that gives each disk copies_per_disk_least, as far as the limit allows.
uint32_t sets_for_disks(size_t disk_count, uint32_t copies);
bool splits_by_itself(const AllocationGroup& group);
// How many sets the group is to have: a power of two, and never fewer than it has.
uint32_t set_count_goal(const Map& map, const AllocationGroup& group);

// The set that splits next, and how many sets follow it until the number has doubled.
uint32_t next_to_split(const AllocationGroup& group);
uint32_t left_to_split(const AllocationGroup& group);
// Why the next `count` sets may not split now, for people; empty: they may.
std::string why_not_split(const Map& map, const AllocationGroup& group, uint32_t count);

// Not 0: the stripes of this set are being brought back to copies, and none is begun. The value is
// Coding::ending or Coding::thawing.
VolumeId ending_of(const Map& map, SetId set);

// What a split adds, for the next `count` sets: copies of their rows under the new numbers.
struct SplitRows {
  AllocationGroup group;
  std::vector<DiskSet> sets;
  std::vector<Loss> losses;
  std::vector<Band> bands;
};
SplitRows split_rows(const Map& map, GroupId group, uint32_t count);

// For the rescue tools: splits the sets of a state that is older than what disks have done.
void follow_splits(Map& map, GroupId group, SetCount known);

}  // namespace sp::map
