// What a beacon reports about the networks. It changes every few seconds, so it is not part of the
// agreed state, and no decision about data depends on it. Plain values.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "platform/base/ids.h"

namespace sp::wire {

// A way is one network between two nodes.
enum class WayState : uint8_t {
  unknown,  // not tested yet
  good,
  down,
  mtu,  // only small packets pass
  loss,
  slow,
  flaps,
  damage,  // bytes change
  twice,   // another process answers at the peer's address
};
std::string_view name_of(WayState state);

struct WayNews {
  NodeId peer = 0;
  uint8_t network = 0;  // counted from 0
  WayState state = WayState::unknown;
  uint64_t for_ms = 0;  // how long it has had this state
  uint32_t round_trip_us = 0;
  uint64_t resent = 0;  // TCP segments, in both directions
};

struct NetworkNews {
  // From the node's own sp.toml, as in map::Node. `address` is empty if the node has not reported.
  std::string address;
  std::string other_addresses;
  uint32_t reloads = 0;       // the last map::Cluster::reloads for which it has read the file
  std::string trouble;        // why it has kept its earlier addresses
  std::vector<WayNews> ways;  // of each pair of nodes, the one that has dialled reports
};

}  // namespace sp::wire
