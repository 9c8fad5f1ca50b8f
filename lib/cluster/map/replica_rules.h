// Which images a move needs, and where the destination has them (map/replica.h). Pure.
#pragma once
#include <map>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

// For each volume of the departure that stands on an image: the nearest one. `along` is
// snapshots_along(). Volumes that share an image also share their template at the destination.
std::map<VolumeId, VolumeId> images_of(const Map& map, const Departure& departure,
                                       const std::vector<VolumeId>& along);
// Each of these images once.
std::vector<MovedImage> moved_images(const Map& map, const Departure& departure);

// A snapshot of this cluster that has the content of the image, in its template; or 0.
VolumeId find_image(const Map& map, const MovedImage& image);
bool can_carry_clones(const Map& map, VolumeId snapshot);

}  // namespace sp::map
