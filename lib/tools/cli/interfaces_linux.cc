#include <fmt/format.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>

#include "tools/cli/interfaces.h"

namespace sp::cli {

namespace {

std::array<uint8_t, 16> ip_bytes(const sockaddr* address, bool is_v6) {
  std::array<uint8_t, 16> bytes{};
  if (is_v6)
    std::memcpy(bytes.data(), &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr,
                sizeof(in6_addr));
  else
    std::memcpy(bytes.data(), &reinterpret_cast<const sockaddr_in*>(address)->sin_addr,
                sizeof(in_addr));
  return bytes;
}

const Interface* interface_with(const std::string& ip, const std::vector<Interface>& interfaces) {
  const map::Network wanted = *map::Network::parse(ip);
  const auto found = std::ranges::find_if(interfaces, [&wanted](const Interface& interface) {
    // The loopback interface answers at all addresses of its subnets.
    return interface.is_loopback ? interface.address.contains(wanted)
                                 : interface.address.ip() == wanted.ip();
  });
  return found == interfaces.end() ? nullptr : &*found;
}

// Which address of the peer is in the subnet of another network of this node, or nothing.
std::string crossed_address(const NodeConfig& node, const NodeConfig& peer,
                            const std::vector<Interface>& interfaces) {
  const auto near = ips_by_network(node);
  const auto far = ips_by_network(peer);
  for (size_t ours = 0; ours < near.size(); ++ours) {
    const Interface* const interface =
        near[ours].empty() ? nullptr : interface_with(near[ours], interfaces);
    if (interface == nullptr || interface->is_loopback) continue;
    for (size_t theirs = 0; theirs < far.size(); ++theirs) {
      if (theirs == ours || far[theirs].empty() ||
          !interface->address.contains(*map::Network::parse(far[theirs])))
        continue;
      return fmt::format("node.{} has {} on network {}, but node.{} has that subnet on network {}",
                         peer.id, far[theirs], theirs + 1, node.id, ours + 1);
    }
  }
  return "";
}

}  // namespace

std::vector<std::string> ips_by_network(const NodeConfig& node) {
  std::vector<std::string> ips = node.other_addresses;
  ips.insert(ips.begin(), node.address);
  return ips;
}

Result<std::vector<Interface>> host_interfaces() {
  std::vector<Interface> interfaces;
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0)
    return Error(Code::io,
                 fmt::format("cannot list the addresses of this host: {}", std::strerror(errno)));
  for (const ifaddrs* entry = list; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || entry->ifa_netmask == nullptr) continue;
    const bool is_v6 = entry->ifa_addr->sa_family == AF_INET6;
    if (!is_v6 && entry->ifa_addr->sa_family != AF_INET) continue;
    int prefix = 0;
    for (const uint8_t byte : ip_bytes(entry->ifa_netmask, is_v6)) prefix += std::popcount(byte);
    interfaces.push_back({{ip_bytes(entry->ifa_addr, is_v6), is_v6, static_cast<uint8_t>(prefix)},
                          (entry->ifa_flags & IFF_LOOPBACK) != 0});
  }
  freeifaddrs(list);
  return interfaces;
}

Status check_subnets(const NodeConfig& node, const std::vector<Interface>& interfaces) {
  const std::vector<io::Address> addresses = addresses_of(node, 0);
  if (std::ranges::none_of(addresses, [&](const io::Address& one) {
        return interface_with(one.host, interfaces) != nullptr;
      }))
    return Error(
        Code::invalid,
        fmt::format(
            "this host has none of the addresses of node.{}: check sp.toml and the interfaces",
            node.id));
  for (const io::Address& one : addresses) {
    const Interface* const interface = interface_with(one.host, interfaces);
    if (interface == nullptr || interface->is_loopback) continue;
    for (const io::Address& other : addresses) {
      if (other == one || !interface->address.contains(*map::Network::parse(other.host))) continue;
      return Error(Code::invalid,
                   fmt::format("node.{} has {} and {} in one subnet: the kernel would send both "
                               "networks through one interface; give each network its own subnet",
                               node.id, interface->address.text(), other.host));
    }
  }
  return {};
}

Status check_order(const Config& config, const NodeConfig& node,
                   const std::vector<Interface>& interfaces, size_t tolerated) {
  size_t count = 0;
  for (const auto& [id, peer] : config.nodes) {
    const std::string crossed = crossed_address(node, peer, interfaces);
    if (!crossed.empty() && ++count > tolerated)
      return Error(Code::invalid, crossed + "; list the networks in the same order for all nodes");
  }
  return {};
}

Status check_address_change(const NodeConfig& before, const NodeConfig& after,
                            const std::vector<Interface>& interfaces) {
  if (before.beacon_port != after.beacon_port)
    return Error(Code::refused, "beacon_port has changed: restart the services of this node");
  // An address that was in use may be missing, because its network is down.
  const std::vector<io::Address> in_use = addresses_of(before, 0);
  for (const io::Address& address : addresses_of(after, 0)) {
    if (std::ranges::count(in_use, address) != 0) continue;
    if (map::Network::parse("fe80::/10")->contains(*map::Network::parse(address.host)))
      return Error(
          Code::refused,
          fmt::format("other nodes cannot connect to the link-local address {}: choose another one",
                      address.host));
    if (interface_with(address.host, interfaces) != nullptr) continue;
    return Error(Code::refused,
                 fmt::format("its host does not have the address {}: add it to an interface first",
                             address.host));
  }
  return {};
}

}  // namespace sp::cli
