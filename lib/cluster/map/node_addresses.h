// The addresses of a node, one on each network. Networks are indexes here, counted from 0. Users
// count them from 1. Addresses with the same index talk to each other. Pure.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

constexpr uint32_t level_of_networks = 9;

// By network. An empty text: the node is not on that network.
using NodeIps = std::vector<std::string>;

// `other_addresses` is as in Node: IP addresses with commas between them.
NodeIps ips_of(std::string first_ip, std::string_view other_addresses);
NodeIps ips_of(const Node& node);
std::string other_addresses_text(const std::vector<std::string>& ips);
bool are_other_addresses(std::string_view text);

// The networks on which two nodes can talk to each other, in ascending order.
std::vector<uint8_t> shared_networks(const NodeIps& one, const NodeIps& other);
size_t network_count(const Map& map);  // of the node that has the most

constexpr bool is_drained(uint32_t drained_networks, size_t network) {
  return (drained_networks >> network & 1) != 0;
}

}  // namespace sp::map
