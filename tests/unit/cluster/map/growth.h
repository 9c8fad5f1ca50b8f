// A group that grows while its sets are split, and what is measured of it.
#pragma once
#include <algorithm>
#include <bit>

#include "planned_map.h"
#include "platform/base/set_span.h"

namespace sp::map::test {

// Group 1 on nodes of equal disks. Every move is complete at once.
struct Growth {
  Growth(size_t each, uint32_t rack_count) : disks_per_node(each), racks(rack_count) {
    map.cluster.feature_level = level_of_wide_placement;
    while (map.nodes.size() < 3) add_hardware();
    add_template(map, "t", all_disks(map), 3, 2, 128);
  }

  void add_hardware() {
    const auto id = static_cast<NodeId>(map.nodes.size() + 1);
    add_node(map, id, std::vector<uint64_t>(disks_per_node, 3500),
             racks == 0 ? "" : std::to_string(id % racks));
    map.placement_groups["t"].disks = all_disks(map);
  }
  uint32_t set_count() const { return map.groups.at(1).set_count; }
  DiskSet& set(uint32_t index) { return map.sets.at({1, static_cast<uint16_t>(index)}); }

  // The share of all copies that gets another disk.
  double place() {
    const PlacementResult result = place_group(map, 1);
    for (size_t index = 0; index < result.columns.size(); ++index) {
      const SetId id{1, static_cast<uint16_t>(index)};
      map.bands[id] = {.id = id, .columns = result.columns[index], .wanted = result.columns[index]};
    }
    double moves = 0;
    for (auto& [id, row] : map.sets) {
      const std::vector<DiskId>& target = result.sets[id.index];
      if (target == row.target) continue;
      for (const DiskId disk : target)
        if (std::count(row.target.begin(), row.target.end(), disk) == 0)
          moves += 1.0 / modulus_of(id.index, set_count()) / 3;
      row.acting = row.base = row.target = target;
    }
    return moves;
  }

  void split(uint32_t count) {
    AllocationGroup& group = map.groups.at(1);
    if (group.first_set_count == 0) group.first_set_count = group.set_count;
    for (; count > 0; --count, ++group.set_count) {
      DiskSet half = set(group.set_count - std::bit_floor(group.set_count));
      half.id.index = static_cast<uint16_t>(group.set_count);
      map.sets[half.id] = half;
      const uint32_t data = map.codings.empty() ? 0 : map.codings.at(1).data;
      if (data == 0 || group.set_count % data != 0) continue;
      const uint32_t first = group.set_count - std::bit_floor(group.set_count);
      Band band = map.bands.at({1, static_cast<uint16_t>(first / data)});
      band.id.index = static_cast<uint16_t>(group.set_count / data);
      map.bands[band.id] = band;
    }
  }
  bool lacks_sets() const { return size_t{set_count()} * 3 < map.disks.size() * 24; }

  std::map<DiskId, int> copies(size_t places = 3) const {
    std::map<DiskId, int> count;
    for (const auto& [id, row] : map.sets)
      for (size_t place = 0; place < places; ++place) ++count[row.target[place]];
    return count;
  }
  // The share of all space that is used when the first disk is full.
  double usable() const {
    int most = 0;
    for (const auto& [disk, count] : copies()) most = std::max(most, count);
    return 3.0 * set_count() / most / static_cast<double>(map.disks.size());
  }

  struct Rebuild {
    std::set<DiskId> sources, destinations, all;
    int lost = 0, moved = 0;  // copies
  };
  Rebuild rebuild_of(DiskId lost) {
    map.placement_groups["t"].disks.erase(lost);
    const PlacementResult result = place_group(map, 1);
    map.placement_groups["t"].disks.insert(lost);
    Rebuild rebuild;
    for (const auto& [id, row] : map.sets) {
      const std::vector<DiskId>& target = result.sets[id.index];
      if (target == row.target) continue;
      const auto has = [&before = row.target](DiskId disk) {
        return std::count(before.begin(), before.end(), disk) > 0;
      };
      rebuild.lost += has(lost) ? 1 : 0;
      for (const DiskId disk : target) {
        if (has(disk)) continue;
        ++rebuild.moved;
        rebuild.destinations.insert(disk);
        rebuild.sources.insert(*std::find_if(target.begin(), target.end(), has));
      }
    }
    rebuild.all = rebuild.sources;
    rebuild.all.insert(rebuild.destinations.begin(), rebuild.destinations.end());
    return rebuild;
  }

  size_t disks_per_node;
  uint32_t racks;  // 0: each node is a fault set
  Map map;
};

}  // namespace sp::map::test
