// Faults of a whole room, and of the links between two.
#include "sim/drill/room_drill.h"
#include "sim/fault/cluster_faults.h"

namespace sp::sim {

void ClusterFaults::end_room(const Draws& draws) {
  const std::string room = any_storage_node(draws).room;
  const Death death = draws->below(2) == 0 ? Death::silent : Death::power;
  const int64_t back_ms = draws->below(2) == 0 ? 8000 : 1500;
  cluster_.note("room " + room + " is lost");
  for (Cluster::Node& node : cluster_.nodes) {
    if (node.room != room) continue;
    cluster_.end_node(node, death);
    after(draws, back_ms, [this, &node] { cluster_.start_node(node); });
  }
}

// At once or one by one, in one direction or both, and often again soon after they work.
void ClusterFaults::cut_rooms(const Draws& draws) {
  const bool is_gradual = draws->below(3) == 0, is_one_way = draws->below(4) == 0;
  const auto links = links_between_rooms(cluster_, is_one_way);
  cluster_.note("the rooms are cut apart");
  const auto is_over = std::make_shared<bool>();
  for (const RoomLink& link : links) {
    const auto cut = [this, link, is_over] { link.set(cluster_, *is_over); };
    is_gradual ? after(draws, 1500, cut) : cut();
  }
  after(draws, draws->below(2) == 0 ? 8000 : 1500, [this, draws, links, is_over] {
    *is_over = true;
    for (const RoomLink& link : links) link.set(cluster_, true);
    if (draws->below(2) == 0) after(draws, 3000, [this, draws] { cut_rooms(draws); });
  });
}

}  // namespace sp::sim
