// A map of nodes, disks, templates and their sets, as placement makes it, for tests of what is
// planned on it.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/fault_sets.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/map.h"
#include "platform/base/checksum.h"

namespace sp::map::test {

struct Random {
  uint64_t state;
  uint64_t below(uint64_t limit) {
    state = mix64(state);
    return (state >> 8) % limit;
  }
};

// Disk N of node M is 64 * M + N, of one GiB for each unit of weight.
inline void add_node(Map& map, NodeId id, const std::vector<uint64_t>& weights,
                     const std::string& fault_set = "") {
  Node& node = map.nodes[id];
  node.id = id, node.up = true, node.fault_set = fault_set;
  const ServiceId server{ServiceKind::server, id, 1};
  map.services[server].id = server, map.services[server].up = true;
  for (size_t i = 0; i < weights.size(); ++i) {
    Disk& disk = map.disks[static_cast<DiskId>(64 * id + i)];
    disk.id = static_cast<DiskId>(64 * id + i), disk.server = server, disk.up = true;
    disk.capacity_bytes = weights[i] << 30;
  }
}

inline void place_anew(Map& map, GroupId id) {
  const PlacementResult placed = place_group(map, id);
  for (size_t i = 0; i < placed.sets.size(); ++i) {
    const SetId set_id{id, static_cast<uint16_t>(i)};
    DiskSet& set = map.sets[set_id];
    set.id = set_id, set.activated = true;
    set.acting = set.base = set.target = placed.sets[i];
  }
}

// With a volume, so that somebody needs it.
inline GroupId add_template(Map& map, const std::string& name, const std::set<DiskId>& disks,
                            uint8_t copies = 3, uint8_t min_copies = 2, uint32_t sets = 64) {
  const auto id = static_cast<GroupId>(map.groups.size() + 1);
  map.placement_groups[name] = {name, disks};
  Template& row = map.templates[name];
  row.name = name, row.copies = copies, row.min_copies = min_copies;
  row.place_all = name, row.group = id;
  AllocationGroup& group = map.groups[id];
  group.id = id, group.template_name = name, group.set_count = sets;
  group.copies = copies, group.min_copies = min_copies;
  place_anew(map, id);
  Volume& volume = map.volumes[id];
  volume.id = id, volume.name = "of-" + name, volume.group = id, volume.template_name = name;
  return id;
}

inline std::set<DiskId> all_disks(const Map& map) {
  std::set<DiskId> disks;
  for (const auto& [id, disk] : map.disks) disks.insert(id);
  return disks;
}

}  // namespace sp::map::test
