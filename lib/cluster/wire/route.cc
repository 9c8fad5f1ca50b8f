#include "cluster/wire/route.h"

#include <algorithm>

namespace sp::wire {

AddressBook AddressBook::of(const map::Map& map) {
  AddressBook book;
  for (const auto& [id, node] : map.nodes) book.nodes[id] = map::ips_of(node);
  book.drained_networks = map.cluster.drained_networks;
  return book;
}

Route AddressBook::route(const Identity& self, ServiceId peer, const io::Address& known) const {
  Route route{{}, drained_networks};
  const auto near = nodes.find(self.service.node);
  const auto far = nodes.find(peer.node);
  if (near != nodes.end() && far != nodes.end() && known.port != 0) {
    for (const uint8_t network : map::shared_networks(near->second, far->second))
      route.ways.push_back({network, near->second[network], {far->second[network], known.port}});
  }
  // The cluster does not know the addresses of a host, so the host's own routes decide.
  if (map::is_host(self.service.node) && far != nodes.end() && known.port != 0) {
    for (const uint8_t network : map::shared_networks(far->second, far->second))
      route.ways.push_back({network, "", {far->second[network], known.port}});
  }
  if (route.ways.empty())
    route.ways.push_back({0, peer.node == self.service.node ? known.host : "", known});

  // Different pairs of services prefer different networks, so that all networks carry traffic.
  // Beacons prefer the first network, whose address says which process is the node.
  if (peer.kind != ServiceKind::beacon) {
    const size_t sum =
        size_t{self.service.node} + self.service.instance + self.lane + peer.node + peer.instance;
    const auto home = route.ways.begin() + static_cast<ptrdiff_t>(sum % route.ways.size());
    std::rotate(route.ways.begin(), home, route.ways.end());
  }
  std::stable_partition(route.ways.begin(), route.ways.end(), [this](const Way& way) {
    return !map::is_drained(drained_networks, way.network);
  });
  return route;
}

std::vector<io::Address> addresses_of(const map::Map& map, ServiceId id) {
  const auto service = map.services.find(id);
  if (service == map.services.end()) return {};
  const auto registered = io::Address::parse(service->second.address);
  if (!registered.ok()) return {};
  std::vector<io::Address> addresses;
  const auto node = map.nodes.find(id.node);
  if (node != map.nodes.end()) {
    for (const std::string& ip : map::ips_of(node->second)) {
      if (!ip.empty()) addresses.push_back({ip, registered->port});
    }
  }
  if (addresses.empty()) addresses.push_back(*registered);
  return addresses;
}

}  // namespace sp::wire
