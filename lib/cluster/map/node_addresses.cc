#include "cluster/map/node_addresses.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "cluster/map/network.h"

namespace sp::map {

NodeIps ips_of(std::string first_ip, std::string_view other_addresses) {
  NodeIps ips{std::move(first_ip)};
  while (!other_addresses.empty() && ips.size() < limits::networks_max) {
    const std::string_view ip = other_addresses.substr(0, other_addresses.find(','));
    ips.emplace_back(ip);
    other_addresses.remove_prefix(std::min(other_addresses.size(), ip.size() + 1));
  }
  return ips;
}

NodeIps ips_of(const Node& node) {
  return ips_of(std::string(ip_of(node.address)), node.other_addresses);
}

std::string other_addresses_text(const std::vector<std::string>& ips) {
  std::string text = fmt::format("{}", fmt::join(ips, ","));
  while (text.ends_with(',')) text.pop_back();
  return text;
}

bool are_other_addresses(std::string_view text) {
  NodeIps ips = ips_of("", text);
  ips.erase(ips.begin());
  return other_addresses_text(ips) == text && std::ranges::all_of(ips, [](const std::string& ip) {
           return ip.empty() || (ip.find('/') == std::string::npos && Network::parse(ip));
         });
}

std::vector<uint8_t> shared_networks(const NodeIps& one, const NodeIps& other) {
  std::vector<uint8_t> networks;
  for (size_t network = 0; network < std::min(one.size(), other.size()); ++network) {
    if (!one[network].empty() && !other[network].empty())
      networks.push_back(static_cast<uint8_t>(network));
  }
  return networks;
}

size_t network_count(const Map& map) {
  size_t count = 1;
  for (const auto& [id, node] : map.nodes) count = std::max(count, ips_of(node).size());
  return count;
}

}  // namespace sp::map
