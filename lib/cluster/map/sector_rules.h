// Which volumes had sectors of 4096 bytes before 512 became the default (attach/sectors.h). Pure.
#pragma once
#include "cluster/map/map.h"

namespace sp::map {

constexpr char sector_size_tag[] = "sector-size";
// A move to another member gives this value to a volume for which prefers_large_sectors() holds.
constexpr char large_sectors_preferred[] = "prefer-4096";

// It was created before feature level 8 in this cluster, or has that value of the tag.
bool prefers_large_sectors(const Map& map, const Volume& volume);

}  // namespace sp::map
