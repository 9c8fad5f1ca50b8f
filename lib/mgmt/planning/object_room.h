// Whether the disks have objects left for what follows a snapshot. Each 4 MiB of a volume that is
// written after a snapshot is a further object, and a disk holds only so many. So a snapshot is
// taken only while each disk could take all live volumes once more. Plain values.
#pragma once
#include <cstdint>
#include <map>
#include <set>

#include "cluster/map/map.h"
#include "mgmt/planning/room.h"
#include "mgmt/planning/volume_index.h"

namespace sp::mgmt {

constexpr uint64_t objects_percent_for_snapshots = 95;

// The disks of these groups, or of all, that have the objects of so many volumes and snapshots that
// their limit may be near. It asks nobody.
std::set<DiskId> disks_near_object_limit(const map::Map& map, const VolumeIndex& index,
                                         const std::set<GroupId>& groups = {});

// How full of objects each disk that has a report would be, in percent.
std::map<DiskId, uint64_t> objects_percent_after_snapshot(const map::Map& map,
                                                          const VolumeIndex& index,
                                                          const DiskUsage& usage);

}  // namespace sp::mgmt
