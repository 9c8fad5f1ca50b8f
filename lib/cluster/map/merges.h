// Merges: which ghosts (map/lineage.h) go, so that a chain grows with the snapshots that there are
// and not with those that there were. Pure.
//
// A ghost whose parent is a ghost too, and has no other child, is *merged*: nobody sees either but
// through its own children. Servers move what it holds down into the lowest layer of such a row of
// ghosts (upkeep/merger.h); when nothing is left in it at any set, it is taken out of the chain
// (SpliceLayers). So of all ghosts between two layers that somebody has, one remains.
//
//   12 --> 9 (ghost) --> 7 (ghost) --> 5 (ghost) --> 3 (snapshot)     9 and 7 are merged into 5
//
// A layer that is merged stays so until it goes: a ghost has no holder and no new child ever, and
// when its parent is taken out, the parent's parent has it as its only child. Nothing is ever
// written to it but what takes content away.
#pragma once
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

constexpr uint32_t merges_per_group_max = 64;  // at a time

struct Merge {
  VolumeId from = 0;
  VolumeId into = 0;
  GroupId group = 0;  // in whose sets their content is
};

bool is_merged(const Map& map, VolumeId layer);
// Those that are at work, ascending by `from`. Of a row of ghosts the lowest ones come first: a
// layer has a higher id than its parent.
// Of all layers; who follows a map keeps a LayerIndex.
std::vector<Merge> merges_of(const Map& map);

}  // namespace sp::map
