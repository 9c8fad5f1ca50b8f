// A server registers before its disks are open, and again with each that it has opened or given up.
#include "cluster/map/fault_sets.h"
#include "world.h"

using namespace sp;
using namespace sp::map;
using namespace sp::state::test;

TEST_CASE("disks that a running server opens later come up, and only they change anything") {
  World world;
  const ServiceId id = server(1);
  world.done(service_up(id, 500));
  CHECK(!world.map().disks.at(10).up);
  CHECK(!world.map().disks.at(11).up);
  world.done(service_up(id, 500, {disk(10, id)}));
  CHECK(world.map().disks.at(10).up);
  CHECK(!world.map().disks.at(11).up);
  const auto sets = world.map().sets;
  world.done(service_up(id, 500, {disk(10, id)}));  // told twice
  for (const auto& [set, row] : sets) CHECK_EQ(world.map().sets.at(set).revision, row.revision);
  world.done(service_up(id, 500, {disk(10, id), disk(11, id)}));
  CHECK(world.map().disks.at(10).up);
  CHECK(world.map().disks.at(11).up);
}

namespace {

size_t crowded(const Map& map) {
  size_t count = 0;
  for (const auto& [id, set] : map.sets) count += is_crowded(map, set.target) ? 1 : 0;
  return count;
}

// Disk 11 is taken out of node 1 and comes in node 2.
void carry(World& world, uint64_t start_id) {
  world.done(service_up(server(1), start_id, {disk(10, server(1))}));
  world.done(service_up(server(2), start_id,
                        {disk(11, server(2)), disk(20, server(2)), disk(21, server(2))}));
}

}  // namespace

TEST_CASE("copies part again when a disk moves to a node that has another one of the set") {
  World world;
  world.done(RaiseFeatureLevel{8});
  carry(world, 500);
  CHECK_EQ(world.map().disks.at(11).server.node, 2);
  CHECK_EQ(crowded(world.map()), 0);
  const auto sets = world.map().sets;
  carry(world, 500);
  for (const auto& [id, row] : sets) CHECK(world.map().sets.at(id).target == row.target);
}

TEST_CASE("a disk that goes to another node and back leaves no trace in the placement") {
  World world;
  world.done(RaiseFeatureLevel{8});
  const auto count = [&] {
    std::map<DiskId, int> sets;
    for (const auto& [id, row] : world.map().sets)
      for (const DiskId disk : row.target) ++sets[disk];
    return sets;
  };
  const auto before = count();
  const std::string warning = world.map().groups.begin()->second.warning;
  carry(world, 500);
  world.done(service_up(server(2), 500, {disk(20, server(2)), disk(21, server(2))}));
  world.done(service_up(server(1), 500, {disk(10, server(1)), disk(11, server(1))}));
  CHECK_EQ(world.map().disks.at(11).server.node, 1);
  CHECK(count() == before);
  CHECK_EQ(world.map().groups.begin()->second.warning, warning);
}

TEST_CASE("below feature level 8 copies stay where a moved disk has brought them, until it rises") {
  World world;
  world.done(RaiseFeatureLevel{7});
  carry(world, 500);
  CHECK(crowded(world.map()) > 0);
  world.done(RaiseFeatureLevel{8});
  CHECK_EQ(crowded(world.map()), 0);
}

TEST_CASE(
    "a disk that a running server no longer names is down, and one that it reported as failed "
    "stays so") {
  World world;
  const ServiceId id = server(1);
  world.done(service_up(id, 500, {disk(10, id), disk(11, id)}));
  world.done(service_up(id, 500, {disk(11, id)}));
  CHECK(!world.map().disks.at(10).up);
  world.done(DiskFailed{11, 500, "worn"});
  world.done(service_up(id, 500, {disk(10, id), disk(11, id)}));  // sent before it noticed
  CHECK(world.map().disks.at(10).up);
  CHECK(!world.map().disks.at(11).up);
  world.done(
      service_up(id, 501, {disk(10, id), disk(11, id)}));  // a new process has opened it well
  CHECK(world.map().disks.at(11).up);
}

TEST_CASE(
    "a server that starts anew without its disks, and opens one later that its predecessor "
    "reported as failed, gets it back") {
  World world;
  const ServiceId id = server(1);
  world.done(service_up(id, 500, {disk(10, id), disk(11, id)}));
  world.done(DiskFailed{11, 500, "worn"});
  world.done(service_up(id, 501));
  world.done(service_up(id, 501, {disk(11, id)}));
  CHECK(world.map().disks.at(11).up);
  CHECK_EQ(world.map().disks.at(11).failure, "");
}
