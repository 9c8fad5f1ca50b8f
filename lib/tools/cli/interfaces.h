// Whether the addresses that sp.toml gives a node can work on its host. The file has no subnets, so
// only the node itself can check this.
#pragma once
#include <vector>

#include "cluster/map/network.h"
#include "tools/cli/config.h"

namespace sp::cli {

struct Interface {
  map::Network address;  // with the prefix of its subnet
  bool is_loopback = false;
};

// An empty text stands for a network that the node lacks.
std::vector<std::string> ips_by_network(const NodeConfig& node);

// One for each address of this host.
Result<std::vector<Interface>> host_interfaces();

// Code::invalid if two networks of the node are in one subnet, or if the host has none of the
// addresses. Such a host may be a copy of the node.
Status check_subnets(const NodeConfig& node, const std::vector<Interface>& interfaces);
// Code::invalid if more than `tolerated` other nodes list the subnets of this node in another
// order. Each path to such a node would depend on two switches.
Status check_order(const Config& config, const NodeConfig& node,
                   const std::vector<Interface>& interfaces, size_t tolerated);
// Code::refused if running services cannot go from the one configuration to the other.
Status check_address_change(const NodeConfig& before, const NodeConfig& after,
                            const std::vector<Interface>& interfaces);

}  // namespace sp::cli
