// The copies of a current placement, and the order in which their disks keep them
// (map/placement.h). Pure values. The disk of a place is the index of a candidate, not an id.
#pragma once
#include <cstdint>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

struct HeldPlace {
  // In this order a disk keeps its places, as far as its quota goes.
  enum Turn : uint8_t { first, useful, released };
  uint64_t order = 0;  // a hash of set and disk
  uint32_t set = 0;
  uint16_t disk = 0;
  uint8_t position = 0;
  Turn turn = first;
};

// By turn, order, set and position.
void sort_places(std::vector<HeldPlace>& places);

// Chooses among the useful places those that disks give up, and lowers `surplus`, by disk, by them.
// A set loses one member at most, since new disks are often in one fault set. A disk gives up first
// the sets whose partners it has in other sets too, which parts the halves of a split set.
// `places` are in the order of their sets.
void release_places(std::vector<HeldPlace>& places, std::vector<int>& surplus, int copies);

// How often a placement repeats itself: 2 after a doubling, until something moves.
uint32_t repetitions(const std::vector<std::vector<DiskId>>& sets);

}  // namespace sp::map
