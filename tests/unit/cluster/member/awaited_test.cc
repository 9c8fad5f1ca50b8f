#include "cluster/member/awaited.h"

#include <doctest/doctest.h>

#include "cluster/map/field_codec.h"

using namespace sp;

namespace {

constexpr ServiceId own_server{ServiceKind::server, 1, 1};

// Volume 5, and a set on a disk of `own_server` and one on a disk of another server.
map::Map map_before() {
  map::Map map;
  map.cluster.volume_last = 5;
  map.volumes[5].id = 5;
  for (const DiskId disk : {DiskId{1}, DiskId{2}}) {
    map.disks[disk] = {.id = disk, .server = {ServiceKind::server, static_cast<NodeId>(disk), 1}};
    map.sets[{1, disk}] = {.id = {1, disk}, .acting = {disk}};
  }
  return map;
}

std::string awaited_text(const map::Map& before, const std::vector<map::Change>& changes) {
  const member::Awaited awaited = member::awaited_of(before, changes, own_server);
  return awaited.fenced ? "fenced" : awaited.settled ? "settled" : "nothing";
}

}  // namespace

TEST_CASE("a server reports at once only about changes for which somebody waits") {
  map::Map map = map_before();
  map::Cluster counted = map.cluster, drained = map.cluster;
  counted.volume_last = 6;
  drained.drained_networks = 1;
  const map::Change count = map::to_change(counted), made = map::to_change(map::Volume{.id = 6});
  const map::Change lineage = map::to_change(map::Lineage{.volume = 5});
  const map::Change opened = map::to_change(map::Cut{6, 0, {5}, {6}});
  const map::Change closed = map::to_removal<map::Cut>(6);

  CHECK_EQ(awaited_text(map, {count, made}), "nothing");
  CHECK_EQ(awaited_text(map, {count, made, lineage, opened}), "settled");
  CHECK_EQ(awaited_text(map, {count, lineage, closed}), "nothing");
  CHECK_EQ(awaited_text(map, {count, lineage}), "fenced");
  CHECK_EQ(awaited_text(map, {map::to_change(map.volumes.at(5))}), "fenced");
  CHECK_EQ(awaited_text(map, {map::to_removal<map::Volume>(5)}), "fenced");
  CHECK_EQ(awaited_text(map, {made, map::to_change(map::Attachment{.volume = 6})}), "fenced");
  CHECK_EQ(awaited_text(map, {map::to_change(drained)}), "fenced");
  CHECK_EQ(awaited_text(map, {map::to_change(map.sets.at({1, 1}))}), "fenced");
  CHECK_EQ(awaited_text(map, {map::to_change(map.sets.at({1, 2}))}), "settled");
  CHECK_EQ(awaited_text(map, {}), "fenced");
  CHECK_FALSE(member::may_change_addresses(map, {count, made}));
  CHECK(member::may_change_addresses(map, {map::to_change(drained)}));
  CHECK(member::may_change_addresses(map, {map::to_change(map::Node{.id = 3})}));

  SUBCASE("the cut of a move waits for a report about every cut") {
    map.cuts[4] = {4, 0, {3}, {}};
    CHECK_EQ(awaited_text(map, {closed}), "fenced");
  }
}
