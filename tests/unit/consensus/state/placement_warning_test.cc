// sp-status learns only from the warning of a group that too few nodes hold its copies.
#include "world.h"

namespace sp::state::test {

TEST_CASE("a placement that moves nothing keeps the warning about copies on one node") {
  World world(3);
  world.done(map::RaiseFeatureLevel{9});
  const auto warning = [&world] { return world.map().groups.at(1).warning; };
  world.done(map::UpdatePlacementGroup{.name = "ssd", .remove = {10, 11, 21}});
  REQUIRE(warning().starts_with("too few nodes"));

  // A new fault set places all groups again.
  map::PutNode other_rack = put_node(1);
  other_rack.node.fault_set = "rack";
  world.done(other_rack);
  CHECK(warning().starts_with("too few nodes"));

  world.done(map::UpdatePlacementGroup{.name = "ssd", .add = {10, 11, 21}});
  CHECK_EQ(warning(), "");
}

}  // namespace sp::state::test
