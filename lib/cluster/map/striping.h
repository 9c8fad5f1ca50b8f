// Striping: on which disk sets the objects of a volume are. Pure arithmetic, no table per object. A
// value: who asks for each request keeps it, as the map finds a volume in a tree.
#pragma once
#include "cluster/map/map.h"

namespace sp::map {

struct Striping {
  SetId first;             // of object 0; the next ones follow in turn
  uint32_t set_count = 1;  // a power of two
  SetId set_of(uint32_t object_index) const {
    return {first.group, static_cast<uint16_t>((first.index + object_index) & (set_count - 1))};
  }
};

Striping striping_of(const Map& map, const Volume& volume);

}  // namespace sp::map
