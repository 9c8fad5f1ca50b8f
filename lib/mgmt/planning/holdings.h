// Holdings: which volume or snapshot each stored byte belongs to. Bills are made of this.
//
// Servers count by layer (map/lineage.h), and a layer outlives its snapshot while others stand on
// it. Each layer of the map has exactly one owner, so the rows add up to what the layers hold:
//  1. The volume or snapshot that has the layer, unless that is in the trash or serves a move.
//  2. Else the next such one above it. Where the chain branches, that is the line of the volume
//     that wrote the layer, and without it the oldest clone.
//  3. Else one that is in the trash.
// Of a layer that goes upwards by rule 2, a row in the trash keeps what it alone sees. Plain
// values.
#pragma once
#include <cstdint>
#include <map>

#include "cluster/map/map.h"
#include "mgmt/planning/usage.h"

namespace sp::mgmt {

class Holdings {
 public:
  struct Part {  // bytes of one copy
    uint64_t stored = 0;
    uint64_t coded = 0;  // of that, in stripes
  };

  // `map` outlives it.
  Holdings(const map::Map& map, const Usage& usage);

  Part of(VolumeId volume) const;
  // What that takes in copies and in full stripes.
  uint64_t on_disks(const map::Volume& volume) const;

 private:
  const map::Map& map_;
  std::map<VolumeId, Part> parts_;
};

}  // namespace sp::mgmt
