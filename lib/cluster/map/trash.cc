#include "cluster/map/trash.h"

#include "cluster/map/map.h"

namespace sp::map {

bool is_in_trash(const Map& map, VolumeId volume) { return map.trash.contains(volume); }

}  // namespace sp::map
