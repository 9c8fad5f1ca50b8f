// What the mover of a departure copies next, by the source's map and the destination's row. Pure.
#pragma once
#include <vector>

#include "cluster/map/map.h"

namespace sp::mgmt {

struct CopyStep {
  map::BeginCopy::Item item;
  bool is_kept = false;      // the target is a snapshot that goes along
  bool is_complete = false;  // the copy is equal to it already, and only its snapshot is missing
  bool is_image = false;     // it is kept as a replica (map/replica.h)
};

// One image, one snapshot that goes along, or a few of the pass. Empty: nothing is left before the
// next pass.
std::vector<CopyStep> next_steps(const map::Map& map, const map::Departure& departure,
                                 const map::Arrival& arrival);
// Of the snapshots that are to go along, those that the destination has.
std::vector<VolumeId> copied_snapshots(const map::Map& map, const map::Departure& departure,
                                       const map::Arrival& arrival);
// The position of the family in the lists of the row, or their size.
size_t place_of_family(const map::Arrival& arrival, VolumeId family);

}  // namespace sp::mgmt
