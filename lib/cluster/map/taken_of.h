// The volume that a snapshot was taken of, by its global id. That id stays the same when either of
// them moves to another member, and when the volume is deleted. Pure.
#pragma once
#include "cluster/map/global_id.h"
#include "cluster/map/map.h"

namespace sp::map {

constexpr uint32_t level_of_taken_of = 10;

GlobalId taken_of(const Map& map, VolumeId snapshot);

// A manifest has no field for the id, because members of level 9 must be able to read it. So the id
// travels as a tag, which such a member keeps and passes on.
void put_taken_of(const Map& map, VolumeId snapshot, MovedRow& moved);
// Moves the id from the tags of an arrived snapshot into its lineage.
void store_taken_of(Volume& snapshot, Lineage& lineage);

}  // namespace sp::map
