// Striping: on which disk sets the objects of a volume are. Pure arithmetic, no table per object. A
// value: who asks for each request keeps it, as the map finds a volume in a tree.
#pragma once
#include <bit>

#include "cluster/map/map.h"
#include "platform/base/set_span.h"

namespace sp::map {

struct Striping {
  SetId first;  // of object 0 once a split that has begun is complete; the next ones follow in turn
  uint32_t set_count = 1;
  SetId set_of(uint32_t object_index) const {
    const uint32_t span = std::bit_ceil(set_count);
    const uint32_t index = (first.index + object_index) & (span - 1);
    return {first.group, static_cast<uint16_t>(index < set_count ? index : index - span / 2)};
  }
};

Striping striping_of(const Map& map, const Volume& volume);

// The set has every so many-th object of a volume (base/set_span.h). 1: its group does not exist.
uint32_t modulus_of(const Map& map, SetId set);
SetSpan span_of(const Map& map, SetId set);

}  // namespace sp::map
