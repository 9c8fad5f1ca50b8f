// Placement of groups whose sets are split while the cluster grows.
#include "growth.h"

#include <doctest/doctest.h>

namespace sp::map::test {
namespace {

// Returns how much moves, as a multiple of the shares of the new nodes.
double grow_to(Growth& growth, size_t nodes) {
  double moved = 0, least = 0;
  for (;;) {
    while (growth.lacks_sets()) {
      growth.split(growth.set_count());
      moved += growth.place();
    }
    if (growth.map.nodes.size() == nodes) return least == 0 ? 0 : moved / least;
    growth.add_hardware();
    moved += growth.place();
    least += 1.0 / static_cast<double>(growth.map.nodes.size());
  }
}

int spread_of(const std::map<DiskId, int>& counts) {
  int least = INT32_MAX, most = 0;
  for (const auto& [disk, count] : counts)
    least = std::min(least, count), most = std::max(most, count);
  return most - least;
}

// As a plan of sp-balance does, within one node.
void move_copies(Growth& growth, DiskId from, DiskId to, int count) {
  for (auto& [id, set] : growth.map.sets) {
    const auto place = std::find(set.target.begin(), set.target.end(), from);
    if (place == set.target.end() || count-- <= 0) continue;
    *place = to;
    set.acting = set.base = set.target;
  }
}

void forget_disk(Growth& growth, DiskId disk) {
  growth.map.placement_groups["t"].disks.erase(disk);
  for (auto& [id, set] : growth.map.sets) {
    std::erase(set.target, disk);
    set.acting = set.base = set.target;
  }
  growth.place();
  growth.map.disks.erase(disk);
}

std::set<DiskId> takers_of_columns(Growth& growth, DiskId lost) {
  growth.map.placement_groups["t"].disks.erase(lost);
  const PlacementResult result = place_group(growth.map, 1);
  std::set<DiskId> takers;
  for (const auto& [id, band] : growth.map.bands)
    for (size_t position = 0; position < band.columns.size(); ++position)
      if (band.columns[position] == lost) takers.insert(result.columns[id.index][position]);
  return takers;
}

}  // namespace

TEST_CASE("a group that grows from 3 nodes to 63 is even, and many disks rebuild one") {
  for (const uint32_t racks : {0, 7}) {
    CAPTURE(racks);
    Growth growth(24, racks);
    CHECK(grow_to(growth, 63) < 1.03);
    CHECK(growth.set_count() == 16384);
    CHECK(growth.usable() > 0.98);  // 32.5 copies for each disk, and 33 on the fullest
    CHECK(growth.copies(1).size() == 1512);
    CHECK(spread_of(growth.copies(1)) == 1);
    CHECK(growth.place() == 0);
    for (int node = 1; node <= 63; node += 6) {
      const Growth::Rebuild rebuild = growth.rebuild_of(static_cast<DiskId>(64 * node + node % 24));
      CHECK(rebuild.moved == rebuild.lost);
      CHECK(rebuild.sources.size() >= 26);
      CHECK(rebuild.destinations.size() >= 32);
      CHECK(rebuild.all.size() >= 55);
    }
  }
}

TEST_CASE("a coded group that grows is even, and each lost column goes to another disk") {
  Growth growth(12, 0);
  grow_to(growth, 7);
  growth.map.codings[1] = {.group = 1, .data = 4};
  growth.place();
  grow_to(growth, 40);
  CHECK(spread_of(growth.copies()) <= 1);
  CHECK(growth.copies(1).size() == 480);
  std::map<DiskId, int> columns;
  for (const auto& [id, band] : growth.map.bands)
    for (const DiskId disk : band.columns) ++columns[disk];
  CHECK(columns.size() == 480);
  CHECK(spread_of(columns) <= 1);
  CHECK(std::ssize(takers_of_columns(growth, 64 * 9 + 1)) == columns[64 * 9 + 1]);
}

TEST_CASE("many nodes rebuild the columns of a disk of a newly coded group") {
  Growth growth(12, 0);
  grow_to(growth, 40);
  growth.map.codings[1] = {.group = 1, .data = 4};
  growth.place();
  std::set<int> nodes;
  for (const DiskId disk : takers_of_columns(growth, 64 * 9 + 1)) nodes.insert(disk / 64);
  CHECK(nodes.size() >= 8);  // for 12 or 13 columns
}

TEST_CASE("the rounding of shares is not doubled with the sets") {
  Growth growth(5, 0);
  grow_to(growth, 7);
  REQUIRE(spread_of(growth.copies()) == 1);
  growth.split(growth.set_count());
  growth.split(growth.set_count());
  REQUIRE(spread_of(growth.copies()) == 4);
  CHECK(growth.place() < 0.02);
  CHECK(spread_of(growth.copies()) == 1);
}

TEST_CASE("shares that an administrator has chosen outlast a doubling") {
  Growth growth(5, 0);
  grow_to(growth, 7);
  move_copies(growth, 64, 65, 3);
  std::map<DiskId, int> doubled = growth.copies();
  for (auto& [disk, count] : doubled) count *= 2;
  growth.split(growth.set_count());
  CHECK(growth.place() == 0);
  CHECK(growth.copies() == doubled);
}

TEST_CASE("the halves of a set move together until the doubling is complete") {
  for (const uint8_t data : {0, 2}) {
    CAPTURE(data);
    Growth growth(5, 0);
    grow_to(growth, 7);
    if (data != 0) growth.map.codings[1] = {.group = 1, .data = data};
    growth.place();
    const uint32_t whole = growth.set_count();
    growth.split(100);
    growth.add_hardware();
    const PlacementResult result = place_group(growth.map, 1);
    REQUIRE(result.sets.size() == whole + 100);
    CHECK(std::equal(result.sets.begin() + whole, result.sets.end(), result.sets.begin()));
    if (data != 0) {
      REQUIRE(result.columns.size() == (whole + 100) / data);
      CHECK(std::equal(result.columns.begin() + whole / data, result.columns.end(),
                       result.columns.begin()));
      continue;
    }
    CHECK(growth.place() < 1.05 / 8);
    growth.split(whole - 100);
    growth.place();
    CHECK(growth.copies().size() == 40);
    CHECK(spread_of(growth.copies()) == 1);
  }
}

TEST_CASE("disks that are forgotten one by one leave a split group even") {
  Growth growth(8, 0);
  grow_to(growth, 20);
  for (int node = 1; node <= 12; ++node) {
    forget_disk(growth, static_cast<DiskId>(64 * node + 2));
    CHECK(spread_of(growth.copies()) == 1);
  }
}

TEST_CASE("wide placement keeps copies apart and finds its own result again") {
  for (uint64_t seed = 0; seed < 200; ++seed) {
    CAPTURE(seed);
    Random random{seed};
    PlacementRequest request;
    request.wide = true;
    request.set_count = static_cast<uint32_t>(64 + random.below(400));
    const uint64_t nodes = 4 + random.below(9);
    std::vector<PlacementDisk> disks;
    for (uint64_t node = 1; node <= nodes; ++node) {
      for (uint64_t i = random.below(4); i < 4; ++i)
        disks.push_back({static_cast<DiskId>(64 * node + i), (1 + random.below(4)) << 40,
                         static_cast<NodeId>(node), std::to_string(node)});
      if (node + 1 < nodes) continue;
      request.all = request.tail = request.head = disks;
      request.current = place(request).sets;
    }
    const auto is_apart = [](const std::vector<DiskId>& set) {
      return set.size() == 3 && std::set{set[0] / 64, set[1] / 64, set[2] / 64}.size() == 3;
    };
    CHECK(std::all_of(request.current.begin(), request.current.end(), is_apart));
    CHECK(follows_weights(request));
    CHECK((place(request).sets == request.current));
  }
}

}  // namespace sp::map::test
