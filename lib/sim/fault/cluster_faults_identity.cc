// Clocks that show anything, and hosts that are copied.
#include "sim/fault/cluster_faults.h"

namespace sp::sim {

using std::chrono::milliseconds;

// Of one node, or of all: as NTP sets them, or as they are after a start with an empty battery.
void ClusterFaults::set_clock(const Draws& draws) {
  constexpr int64_t hour_ms = 3'600'000;
  constexpr int64_t leaps_ms[] = {800, 5000, 2 * hour_ms, 720 * hour_ms, 175'200 * hour_ms};
  const int64_t ahead_ms = leaps_ms[draws->below(5)] * (draws->below(2) == 0 ? 1 : -1);
  const bool all = draws->below(4) == 0;
  const NodeId one = any_node(draws).id;
  for (auto& node : cluster_.nodes)
    if (all || node.id == one) cluster_.set_clock(node, ahead_ms);
  after(draws, 6000, [this, all, one] {
    for (auto& node : cluster_.nodes)
      if (all || node.id == one) cluster_.set_clock(node, 0);
  });
}

// At times the original stands still, so that the copy comes in, and then goes on.
void ClusterFaults::copy_client(const Draws& draws) {
  if (!has_clients()) return;
  const size_t position = draws->below(cluster_.clients.size());
  const milliseconds life(1000 + draws->below(draws->below(3) == 0 ? 15000 : 5000));
  const bool stands_still = draws->below(3) == 0;
  const milliseconds still(draws->below(3000));
  const Cluster::ClientProcess& client = cluster_.clients[position];
  if (!client.up || client.guest || !client.work || cluster_.holder_of(client.volume) != &client)
    return;
  if (stands_still) client.host->pause(still);
  copies_.copy_client(position, life);
}

void ClusterFaults::copy_beacon(const Draws& draws) {
  Cluster::Node& node = any_node(draws);
  // After five seconds it may be taken for a node that has moved, sp-guarantees(7).
  const milliseconds life(500 + draws->below(4000));
  if (!node.beacon.up || !node.beacon.failure.empty() || !node.beacon.beacon->view().started)
    return;
  // The copy of the only voter is a cluster of its own, to which nobody listens.
  if (node.beacon.beacon->view().voters < 2) return;
  // It is taken for the original at once where nobody has reached that for five seconds.
  const Cluster::Node* const leader = cluster_.leader();
  if (leader == nullptr) return;
  const auto& rows = leader->beacon.beacon->map()->nodes;
  if (const auto row = rows.find(node.id); row == rows.end() || !row->second.up) return;
  copies_.copy_beacon(node.id, life);
}

}  // namespace sp::sim
