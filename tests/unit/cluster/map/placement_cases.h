// Generated inputs of placement, and digests of what it makes of them. A change of a generator
// changes the digests that placement_digest_test.cc has from the released code.
#pragma once
#include <algorithm>

#include "cluster/map/band_rules.h"
#include "planned_map.h"

namespace sp::map::test {

inline uint64_t digest_of(uint64_t digest, const PlacementResult& result) {
  for (const auto* lists : {&result.sets, &result.columns}) {
    for (const std::vector<DiskId>& disks : *lists) {
      digest = mix64(digest);
      for (const DiskId disk : disks) digest = mix64(digest ^ disk);
    }
  }
  for (const char letter : result.warning) digest = mix64(digest ^ static_cast<uint8_t>(letter));
  return digest;
}

// Few nodes or many, alike or not, with racks or without. Some nodes are in two fault sets.
inline std::vector<PlacementDisk> drawn_disks(Random& random) {
  const uint64_t nodes = 1 + random.below(random.below(2) == 0 ? 6 : 20);
  const uint64_t racks = random.below(2) == 0 ? 0 : 1 + random.below(7);
  const uint64_t each = 1 + random.below(8);
  const bool alike = random.below(2) == 0, torn = random.below(10) == 0;
  std::vector<PlacementDisk> disks;
  for (uint64_t node = 1; node <= nodes; ++node) {
    const uint64_t count = alike ? each : 1 + random.below(each);
    for (uint64_t i = 0; i < count; ++i) {
      const uint64_t rack = (racks == 0 ? node : node % racks) + (torn ? i % 2 : 0);
      const uint64_t weight = alike ? 4 : random.below(9) + (i == 0 ? 1 : 0);
      disks.push_back({static_cast<DiskId>(64 * node + i), weight << 38, static_cast<NodeId>(node),
                       std::to_string(rack)});
    }
  }
  return disks;
}

// Six placements in a row, each of other disks and from the result of the one before.
inline uint64_t digest_of_requests(uint64_t seed, bool wide = false) {
  Random random{seed};
  const std::vector<PlacementDisk> disks = drawn_disks(random);
  PlacementRequest request;
  request.wide = wide;
  request.set_count =
      static_cast<uint32_t>(random.below(2) == 0 ? 1U << random.below(10) : 1 + random.below(300));
  request.group = static_cast<GroupId>(1 + random.below(9));
  const bool hybrid = random.below(4) == 0;
  uint64_t digest = 0;
  for (int step = 0; step < 6; ++step) {
    if (step == 0 || random.below(8) == 0)
      request.copies = static_cast<uint32_t>(random.below(3) == 0 ? 1 + random.below(3) : 3);
    const uint64_t absent_node = random.below(12), one_in = 2 + random.below(40);
    request.all.clear(), request.tail.clear(), request.head.clear();
    for (PlacementDisk disk : disks) {
      const bool is_first = disk.id == disks.front().id;
      if (!is_first && (disk.node == absent_node || random.below(one_in) == 0)) continue;
      disk.keeps = !is_first && random.below(30) == 0;
      if (!hybrid || is_first || disk.id % 3 != 0) request.all.push_back(disk);
      if (!hybrid || is_first || disk.id % 2 == 0) request.tail.push_back(disk);
      if (!hybrid || is_first || disk.id % 3 != 0 || seed % 2 == 0) request.head.push_back(disk);
    }
    request.keep_shares = random.below(4) == 0;
    request.anew = random.below(4) == 0 ? disks[random.below(disks.size())].id : DiskId{0};
    request.primaries.clear();
    if (random.below(6) == 0)
      for (uint32_t set = 0; set < request.set_count; ++set)
        request.primaries.push_back(disks[random.below(disks.size())].id);
    PlacementResult result = place(request);
    request.current = result.sets;
    digest = digest_of(digest + (follows_weights(request) ? 1 : 0), result);
  }
  return digest;
}

// Writes the result into the map. One in `stuck` of the moves is not complete yet; 0: all are.
inline void take_result(Map& map, const PlacementResult& result, Random& random, uint64_t stuck) {
  const auto is_done = [&] { return stuck == 0 || random.below(stuck) != 0; };
  for (size_t index = 0; index < result.columns.size(); ++index) {
    const SetId id{1, static_cast<uint16_t>(index)};
    Band& band = map.bands[id];
    band.id = id, band.wanted = result.columns[index];
    band.columns.resize(band.wanted.size());
    for (size_t position = 0; position < band.wanted.size(); ++position)
      if (is_done()) band.columns[position] = band.wanted[position];
  }
  for (size_t index = 0; index < result.sets.size(); ++index) {
    if (result.sets[index].empty()) continue;
    DiskSet& set = map.sets.at({1, static_cast<uint16_t>(index)});
    set.target = target_meanwhile(map, set, result.sets[index]);
    if (is_done()) set.acting = set.base = set.target;
  }
}

inline uint32_t level_of_changes(uint64_t seed) { return seed % 3 == 0 ? 9 : 8; }

// A group, coded or not, through ten changes of its disks.
inline uint64_t digest_of_changes(uint64_t seed) {
  Random random{seed};
  Map map;
  map.cluster.feature_level = level_of_changes(seed);
  const uint64_t racks = random.below(2) == 0 ? 0 : 3 + random.below(9);
  const uint64_t each = 1 + random.below(6);
  const bool alike = random.below(2) == 0;
  const auto grow = [&] {
    const auto id = static_cast<NodeId>(map.nodes.size() + 1);
    std::vector<uint64_t> weights(alike ? each : 1 + random.below(each));
    for (uint64_t& weight : weights) weight = alike ? 1000 : 500 * (1 + random.below(6));
    add_node(map, id, weights, racks == 0 ? "" : std::to_string(id % racks));
    for (size_t i = 0; i < weights.size(); ++i)
      map.placement_groups["t"].disks.insert(static_cast<DiskId>(size_t{64} * id + i));
  };
  for (uint64_t count = 3 + random.below(12); count > 0; --count) grow();
  add_template(map, "t", all_disks(map), 3, 2, 8U << random.below(7));
  const uint64_t coded_at = random.below(14) / 2 * (seed % 2 == 0 ? 1 : 10);
  uint64_t digest = 0;
  for (uint64_t step = 0; step < 10; ++step) {
    if (step == coded_at)
      map.codings[1] = {.group = 1, .data = static_cast<uint8_t>(2U << random.below(3))};
    // The first disk stays as it is, so that there is always one to place on.
    const auto drawn = static_cast<ptrdiff_t>(1 + random.below(map.disks.size() - 1));
    Disk& disk = std::next(map.disks.begin(), drawn)->second;
    const NodeId node = disk.server.node;
    DiskId back = 0, columns_to = 0;
    switch (random.below(9)) {
      case 0: map.disk_care[disk.id].drain = Drain::on; break;
      case 1: map.disk_care[disk.id].drain = Drain::paused; break;
      case 2: back = disk.id, map.disk_care.erase(disk.id); break;
      case 3: disk.up = !disk.up; break;
      case 4: columns_to = disk.id; break;
      case 5: map.placement_groups["t"].disks.erase(disk.id); break;
      case 6:
        std::erase_if(map.placement_groups["t"].disks,
                      [node](DiskId id) { return node > 1 && id / 64 == node; });
        break;
      default: grow();
    }
    const PlacementResult result = place_group(map, 1, back, random.below(6) == 0, columns_to);
    digest = digest_of(digest, result);
    take_result(map, result, random, random.below(4));
  }
  return digest;
}

// 63 nodes at feature level 8: a new group, a node more, a disk less, and a node less.
inline uint64_t digest_of_large(size_t each, uint32_t sets, uint32_t racks, uint8_t data) {
  Random random{1};
  Map map;
  map.cluster.feature_level = 8;
  const auto grow = [&](NodeId id) {
    add_node(map, id, std::vector<uint64_t>(each, 3500),
             racks == 0 ? "" : std::to_string(id % racks));
  };
  for (NodeId id = 1; id < 63; ++id) grow(id);
  add_template(map, "t", all_disks(map), 3, 2, sets);
  if (data != 0) map.codings[1] = {.group = 1, .data = data};
  std::set<DiskId>& disks = map.placement_groups["t"].disks;
  uint64_t digest = 0;
  for (int step = 0; step < 4; ++step) {
    if (step == 1) grow(63), disks = all_disks(map);
    if (step == 2) disks.erase(64 * 20 + 3);
    if (step == 3) std::erase_if(disks, [](DiskId id) { return id / 64 == 7; });
    const PlacementResult result = place_group(map, 1);
    digest = digest_of(digest, result);
    take_result(map, result, random, 0);
  }
  return digest;
}

}  // namespace sp::map::test
