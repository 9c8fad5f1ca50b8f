#include "cluster/map/stop_check.h"

#include <doctest/doctest.h>

#include "cluster/map/set_rules.h"
#include "planned_map.h"

namespace sp::map {
namespace {

constexpr int64_t hour_ms = 3'600'000;

Map cluster(NodeId nodes, uint8_t copies = 3, uint8_t min_copies = 2) {
  Map map;
  for (NodeId id = 1; id <= nodes; ++id) test::add_node(map, id, {1, 1});
  test::add_template(map, "t", test::all_disks(map), copies, min_copies);
  return map;
}

void take_down(Map& map, NodeId node) {
  map.nodes.at(node).up = false;
  for (auto& [id, service] : map.services)
    if (id.node == node) service.up = false;
  for (auto& [id, disk] : map.disks) {
    if (disk.server.node != node) continue;
    disk.up = false;
    const auto up = [&map](DiskId other) { return map.disks.at(other).up; };
    for (auto& [set_id, set] : map.sets) set = disk_down(set, id, up).set;
  }
}

}  // namespace

TEST_CASE("a node may be stopped while all others have what they should") {
  const Map map = cluster(3);
  const StopCheck check = check_stop(map, 2, 0);
  CHECK(check.may_stop());
  CHECK_EQ(check.voters_left, 2);
  CHECK_EQ(check.voters_needed, 2);
}

TEST_CASE("a node may not be stopped while another one is down, or in maintenance") {
  Map down = cluster(3);
  take_down(down, 1);
  const StopCheck check = check_stop(down, 2, 0);
  CHECK_FALSE(check.may_stop());
  CHECK(check.quorum_hangs());
  REQUIRE_EQ(check.hanging.size(), 1);
  CHECK_EQ(check.hanging[0].sets.size(), 64);
  CHECK_FALSE(check.hanging[0].always);
  CHECK(check.voters_away == std::vector<NodeId>{1});
  CHECK(check_stop(down, 1, 0).is_down);

  Map cared = cluster(3);
  cared.maintenance[1] = {1, "memory", hour_ms, 2 * hour_ms};
  CHECK_FALSE(check_stop(cared, 2, hour_ms).may_stop());
  CHECK(check_stop(cared, 2, 2 * hour_ms).may_stop());  // over
  CHECK(check_stop(cared, 1, hour_ms).may_stop());
}

TEST_CASE("of five nodes two may be away for the quorum, and not for sets that lack a copy then") {
  Map map = cluster(5);
  take_down(map, 1);
  const StopCheck check = check_stop(map, 2, 0);
  CHECK_FALSE(check.quorum_hangs());
  REQUIRE_EQ(check.hanging.size(), 1);
  for (const SetId id : check.hanging[0].sets) CHECK_EQ(map.sets.at(id).acting.size(), 2);
  StopLimits limits;
  limits.copies_min = 1, limits.copies_away_max = 3;
  CHECK(check_stop(map, 2, 0, limits).may_stop());
  limits.voters_spare = 1;
  CHECK(check_stop(map, 2, 0, limits).quorum_hangs());
}

TEST_CASE("a set that recovers hangs on those that are complete") {
  Map map = cluster(4);
  DiskSet& set = map.sets.begin()->second;
  const DiskId late = set.acting.back();
  set.acting.pop_back();
  set.base = set.acting;
  set.recovering = {late};
  const StopCheck check = check_stop(map, map.disks.at(set.acting[0]).server.node, 0);
  REQUIRE_EQ(check.hanging.size(), 1);
  CHECK(check.hanging[0].sets == std::vector<SetId>{set.id});
  CHECK_EQ(check.hanging[0].recovering, 1);
  // The one that is filled may go: it takes nothing along but time.
  CHECK(check_stop(map, map.disks.at(late).server.node, 0).may_stop());
}

TEST_CASE("with as many copies as writes need any stop makes them wait, and that is said") {
  const Map map = cluster(3, 2, 2);
  const StopCheck check = check_stop(map, 1, 0);
  REQUIRE_EQ(check.hanging.size(), 1);
  CHECK(check.hanging[0].always);
  CHECK(check_stop(cluster(3, 2, 1), 1, 0).may_stop());
  CHECK_FALSE(check_stop(cluster(3, 1, 1), 1, 0).may_stop());
}

TEST_CASE("sets of a template without volumes keep nobody from stopping a node") {
  Map map = cluster(3, 2, 2);
  map.volumes.clear();
  CHECK(check_stop(map, 1, 0).may_stop());
}

TEST_CASE("what is attached on the node is named once, and management passes on") {
  Map map = cluster(3);
  map.attachments[{1, 2}] = {1, 2};
  map.attachments[{1, 66}] = {1, 66};  // another process on node 2
  map.attachments[{1, 3}] = {1, 3};
  const ServiceId own{ServiceKind::mgmt, 2, 1}, other{ServiceKind::mgmt, 3, 1};
  map.services[own].up = true;
  map.cluster.active_mgmt = own;
  StopCheck check = check_stop(map, 2, 0);
  CHECK(check.may_stop());
  CHECK(check.attached == std::vector<VolumeId>{1});
  CHECK(check.management_ends);
  map.services[other].up = true;
  check = check_stop(map, 2, 0);
  CHECK(check.management_passes_on);
  CHECK_FALSE(check.management_ends);
}

}  // namespace sp::map
