// Room: what the volumes of a template can store, in bytes of their own: each is counted once,
// however many copies there are. Objects are spread evenly over the disk sets of a template, and
// each copy has to take a write: the disk that will be full first says how much it is, not the sum
// of all. Plain values.
#pragma once
#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

struct Room {
  uint64_t capacity = 0, free = 0;
};

using DiskUsage = std::map<DiskId, member::DiskReport>;
DiskUsage disk_usage(const std::vector<member::ServiceReport>& reports);

// As far as the disks of a placement group allow; with an empty name all disks do.
Room room_for(const map::Map& map, const map::Template& row, std::string_view placement_group,
              const DiskUsage& usage);
// What work that brings data in may still write. `with_trash`: see disks_with_trash.
uint64_t room_for_incoming(const map::Map& map, const map::Template& row, const DiskUsage& usage,
                           const std::set<DiskId>& with_trash);

}  // namespace sp::mgmt
