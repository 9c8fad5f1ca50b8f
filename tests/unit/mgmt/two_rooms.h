// Two rooms for a StateBench of level 12.
#pragma once
#include "state_bench.h"

namespace sp::mgmt::test {

inline void put_into_room(StateBench& bench, NodeId node, const std::string& room) {
  map::PutNode put{bench.member.row.nodes.at(node)};
  put.node.room = room;
  bench.agree(put);
}

// Nodes 1 and 2 are in "east", 3 and 4 in "west", and 1 and 3 run sp-mgmt. Node 5 is the witness.
inline void name_two_rooms(StateBench& bench) {
  for (NodeId node = 1; node <= 4; ++node) put_into_room(bench, node, node <= 2 ? "east" : "west");
  bench.agree(state::test::put_node(5));
  bench.agree(map::NodeUp{5});
  bench.agree(state::test::service_up({ServiceKind::mgmt, 3, 1}, 9));
}

// The same, and template "t" has four complete copies.
inline void form_two_rooms(StateBench& bench) {
  name_two_rooms(bench);
  bench.agree(map::DeleteTemplate{"t"});
  bench.post("VolumeTemplateCreate",
             R"({"name":"t","placeAll":"ssd","replication":4,"diskSets":64})");
  bench.complete_recoveries();
  bench.agree(map::SetHealing{});
}

}  // namespace sp::mgmt::test
