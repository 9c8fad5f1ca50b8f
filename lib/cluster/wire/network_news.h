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

struct RoomName {
  std::string text;
};

struct NetworkNews {
  // From the node's own sp.toml, as in map::Node. `address` is empty if the node has not reported.
  std::string address;
  std::string other_addresses;
  uint32_t reloads = 0;       // the last map::Cluster::reloads for which it has read the file
  std::string trouble;        // why it has kept its earlier addresses
  std::vector<WayNews> ways;  // of each pair of nodes, the one that has dialled reports
  RoomName room{};            // from its own sp.toml too; from protocol version 13 on
};

// What the leading beacon knows of a link between two nodes (consensus/beacon/link_watch.h).
enum class LinkFault : uint8_t {
  cut = 1,  // `from` cannot connect to a server of `to`
  lossy,
  slow,      // `from` is the end that is to blame
  on_trial,  // it works again, and is not trusted yet
  beacons,   // the leader `from` does not hear `to`, and `heard_by` does
};

struct BadLink {
  NodeId from = 0, to = 0;
  LinkFault fault = LinkFault::cut;
  NodeId heard_by = 0;
  uint32_t trial_left_ms = 0;
  bool operator==(const BadLink&) const = default;
};

struct LinkNews {
  std::vector<BadLink> bad;
  std::vector<NodeId> apart;  // their servers run, and are declared down
};

}  // namespace sp::wire
