// NetworkFaults: breaks all networks but one, at random nodes and in random ways. An administrator
// also drains networks and changes addresses meanwhile.
//
// No other check excuses a wait because of these faults. While they are the only faults, Steadiness
// demands that the cluster does not notice them at all. The Cluster outlives both classes.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "platform/base/lifetime.h"
#include "platform/io/random.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class NetworkFaults {
 public:
  NetworkFaults(Cluster& cluster, uint64_t seed);

  // Whether the services of this cluster have a second network.
  bool is_possible() const { return cluster_.setup.networks > 1; }
  // `may_hit_first`: the first network may break too. Hosts and administrators have only that one.
  void start(bool may_hit_first);
  void heal();

 private:
  void strike();
  io::SimInterfaceFault draw_fault();
  void change_address(Cluster::Node& node, uint8_t network);

  Cluster& cluster_;
  io::SeededRandom random_;
  uint8_t spared_ = 0;
  uint8_t addresses_changed_ = 0;
  std::optional<Lifetime> running_;
};

// No epoch, no leader and no lease changes from its construction on.
class Steadiness {
 public:
  explicit Steadiness(Cluster& cluster);
  std::string check() const;  // what has changed, or nothing

 private:
  Cluster& cluster_;
  std::map<SetId, uint32_t> epochs_;
  std::map<NodeId, uint64_t> terms_;
};

}  // namespace sp::sim
