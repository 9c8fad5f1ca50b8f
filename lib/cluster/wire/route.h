// Route: the ways from one service to another, one for each network that both nodes have. Pure.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "cluster/map/node_addresses.h"
#include "cluster/wire/connection.h"

namespace sp::wire {

struct Way {
  uint8_t network = 0;  // counted from 0
  std::string from;     // an IP address of this node; empty: the host chooses
  io::Address to;
  bool operator==(const Way&) const = default;
};

struct Route {
  std::vector<Way> ways;  // the preferred one first; never empty
  uint32_t drained_networks = 0;
  bool operator==(const Route&) const = default;
};

struct AddressBook {
  std::map<NodeId, map::NodeIps> nodes;
  uint32_t drained_networks = 0;
  bool operator==(const AddressBook&) const = default;

  static AddressBook of(const map::Map& map);
  // `known` is an address of the peer. It gives the port, and is the only way to an unlisted node.
  Route route(const Identity& self, ServiceId peer, const io::Address& known) const;
};

// Where a service listens, in the order of the networks. Empty if it listens nowhere.
std::vector<io::Address> addresses_of(const map::Map& map, ServiceId id);

}  // namespace sp::wire
