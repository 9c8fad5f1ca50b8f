#include "consensus/beacon/flapping.h"

#include <doctest/doctest.h>

namespace sp::beacon {
namespace {

// Disk N is on node N.
struct FailingNodes {
  FailingNodes() {
    for (const NodeId id : {1, 2, 3}) {
      map.nodes[id] = {.id = id, .name = "node" + std::to_string(id)};
      map.disks[id] = {.id = id, .server = {ServiceKind::server, id, 1}, .up = true};
    }
  }
  std::vector<DiskId> after(int failures, int seconds_apart, const std::vector<NodeId>& nodes) {
    for (; failures > 0; --failures) {
      now = now + std::chrono::seconds(seconds_apart);
      for (const NodeId node : nodes) flapping.note(map, map::NodeDown{node}, now);
    }
    return flapping.disks(map, now);
  }

  map::Map map;
  Flapping flapping;
  io::Instant now;
};

TEST_CASE_FIXTURE(FailingNodes, "a disk flaps from its fourth failure within two minutes") {
  CHECK(after(10, 60, {1}).empty());
  CHECK(after(10, 0, {1}).empty());
  now = now + Flapping::window;
  CHECK(after(3, 4, {2}).empty());
  CHECK(after(1, 4, {2}) == std::vector<DiskId>{2});
}

TEST_CASE_FIXTURE(FailingNodes, "nodes that fail together flap only if they are one fault set") {
  CHECK(after(10, 4, {1, 2}).empty());
  map.nodes[1].fault_set = map.nodes[2].fault_set = "rack";
  CHECK_EQ(after(1, 4, {1, 2}).size(), 2);
}

}  // namespace
}  // namespace sp::beacon
