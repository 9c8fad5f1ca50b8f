// The addresses of nodes, and drained networks.
#include "cluster/map/node_addresses.h"
#include "unit/consensus/state/world.h"

namespace sp::state::test {

TEST_CASE("two nodes always keep a network that is not drained") {
  World world;
  const auto give_addresses = [&world](const std::string& prefix) {
    for (auto [id, node] : std::map(world.map().nodes)) {
      node.address = "10.0.0." + std::to_string(id) + ":4700";
      node.other_addresses = prefix.empty() ? "" : prefix + std::to_string(id);
      world.done(map::PutNode{node});
    }
  };
  world.done(map::RaiseFeatureLevel{map::level_of_networks});
  give_addresses("10.0.1.");
  CHECK_FALSE(world.apply(map::DrainNetwork{3, true}).status.ok());
  world.done(map::DrainNetwork{2, true});
  CHECK_FALSE(world.apply(map::DrainNetwork{1, true}).status.ok());
  CHECK_EQ(world.map().cluster.drained_networks, 2);

  give_addresses("");
  world.done(map::DrainNetwork{2, false});
  CHECK_EQ(world.map().cluster.drained_networks, 0);
}

TEST_CASE("the other addresses of a node are up to three IP addresses") {
  for (const char* text : {"", "10.0.1.1", ",,fd00::1", "10.0.1.1,,10.0.3.1"})
    CHECK(map::are_other_addresses(text));
  for (const char* text : {",", "host", "10.0.1.1/24", "10.0.1.1,", ",,,10.0.4.1"})
    CHECK_FALSE(map::are_other_addresses(text));
}

}  // namespace sp::state::test
