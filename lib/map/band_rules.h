// What bands (map/coding.h) stand, and how they change. Pure.
#pragma once
#include <string>

#include "map/map.h"

namespace sp::map {

const Coding* coding_of(const Map& map, GroupId group);  // null: it has none
const Band* band_of(const Map& map, SetId band);

// Why no stripe may be begun in the band, and no copy be given back, for people; empty: they may.
// Each column is where it is wanted, serves, and has a fault set of its own.
std::string why_not_whole(const Map& map, const Band& band);

}  // namespace sp::map
