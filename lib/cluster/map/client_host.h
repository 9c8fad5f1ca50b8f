// A host that is no node: it runs sp-block alone, and registers with the beacon of any node
// (sp-host(8)). A row type like those in map/map.h, and its commands.
//
// The number of a host is its NodeId and its ClientId. Under that number it has a row in
// Map::node_keys, and one in Map::services after its first start.
#pragma once
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>

#include "platform/base/ids.h"
#include "platform/base/limits.h"

namespace sp::map {

constexpr uint32_t level_of_client_hosts = 9;

// Cloud drivers take no client number above 4095, so hosts share the numbers of the instances 17 to
// 47 of nodes (base/client_id.h). A number is that of a host only while the host exists.
constexpr NodeId host_number_first = 1024, host_number_last = 3007;
constexpr uint32_t client_hosts_max = host_number_last - host_number_first + 1;

constexpr bool is_host(NodeId id) { return id >= host_number_first && id <= host_number_last; }
constexpr ServiceId service_of_host(NodeId host) { return {ServiceKind::client, host, 1}; }

struct ClientHost {
  NodeId id = 0;
  std::string name;
  NodeId beacon = 0;    // the node at which it registered last; 0: it never has
  std::string address;  // the IP address from which it did so
  // Of a guest (map/guest.h): the member that it belongs to, and its number there.
  ClusterId home = 0;
  ClientId home_client = 0;
  std::string room{};  // map/rooms.h; empty: it is in neither
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, ClientHost>
void fields(V& v, R& row) {
  v("id", row.id);
  v("name", row.name);
  v("beacon", row.beacon);
  v("address", row.address);
  v.since(9, "home", row.home);
  v.since(9, "home_client", row.home_client);
  v.since(12, "room", row.room);
}

// Commands of an administrator

// A new host, with the key of its ticket.
struct AddHost {
  NodeId host = 0;  // 0: the highest free number, which takes the fewest instances from nodes
  std::string name;
  std::string key;
  int64_t until_ms = 0;
  std::string room{};
};
// The room must be that of a node, or empty.
struct SetHostRoom {
  NodeId host = 0;
  std::string room;
};
// Deletes the host and its key. Without force it is refused while volumes are attached there.
struct RemoveHost {
  NodeId host = 0;
  bool force = false;
};

// Commands of a beacon

// Stale while another process is up as this host.
struct HostUp {
  NodeId host = 0;
  uint64_t start_id = 0;
  NodeId beacon = 0;
  std::string address;
  std::string version;
  int64_t started_ms = 0;
};
// Changes nothing if the process has registered with another beacon since.
struct HostDown {
  NodeId host = 0;
  uint64_t start_id = 0;
  NodeId beacon = 0;
};

}  // namespace sp::map
