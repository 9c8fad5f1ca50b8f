// Plans that balance disks, and copies that are on their way, as objects of the API.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "api/value.h"
#include "cluster/map/balance.h"
#include "cluster/member/member.h"
#include "mgmt/planning/usage.h"
#include "mgmt/planning/views.h"

namespace sp::mgmt {

void put_plan(Json& json, const map::Map& map, const map::BalancePlan& plan);

// Groups of disk sets of which some copy is on its way to another disk.
std::set<GroupId> groups_moving(const map::Map& map);
// How much that is, and how long it takes.
void put_moving(Json& json, const map::Map& map, const std::map<SetId, uint64_t>& bytes);

// {DiskID: UpDiskTarget or DownDiskTarget}: with `sets` as they are to be, and the others by their
// targets. `volume`: only what it has; 0: everything.
void put_disk_targets(Json& json, const map::Map& map,
                      const std::vector<member::ServiceReport>& reports, const Usage& usage,
                      const std::vector<map::SetTarget>& sets, VolumeId volume);

// The members of VolumeBalancerVolumeStatus, into an open object; with the disks of its sets those
// of VolumeBalancerVolumeDiskSets.
void put_balanced_volume(Json& json, const map::Map& map, const map::Volume& volume,
                         const std::vector<map::SetTarget>& sets, bool with_disks);

// As the servers have reported it; zeros: not known.
map::DiskFill fill_of(const std::vector<member::ServiceReport>& reports, DiskId disk);

}  // namespace sp::mgmt
