// Who owns an export and who holds a portal: pure functions of the map, which the state applies
// within the command that has changed it. tests/unit/consensus/state/targets_walk_test.cc keeps
// them to this:
//
//  - While a service is up that is home to a portal of a group, each of its exports has an owner
//    (but for those that no service has room for), and each portal that floats has a holder.
//  - Owners and holders are up, and home to a portal of the group.
//  - Nothing stays out of the reach of hosts while a service in reach could have it (map/reach.h).
//  - Otherwise nothing is taken from a service that is up, but by MoveExport and ReturnHome; and an
//    owner gets the portals that it is home to, since iSCSI hosts are sent there.
//  - Exports go to services that hold their own portals, where there are such: hosts are connected
//    there already. Among them to the one with the fewest.
//  - The addresses of one group go to different nodes, while there are enough.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "platform/base/client_id.h"

namespace sp::map {

// Service k (from 1 on) of a protocol on a node is the client of this instance. Other processes
// take their instances from the lowest on, so they meet only on a node with more than 46 of them.
constexpr uint8_t targets_per_node_max(Protocol protocol) {
  return protocol == Protocol::nfs ? 1 : 6;
}
constexpr uint8_t target_instance(Protocol protocol, uint8_t k) {
  return static_cast<uint8_t>(47 + 6 * (static_cast<int>(protocol) - 1) + k);
}
constexpr ClientId target_client(Protocol protocol, NodeId node, uint8_t k = 1) {
  return client_of(node, target_instance(protocol, k));
}
// The k of such a client; 0: it is no service of this protocol.
uint8_t target_number(Protocol protocol, ClientId client);
std::string target_text(ClientId client);  // "nvmf 3.1"
// The protocol that the process of this row serves.
std::optional<Protocol> protocol_of(const Service& service);
bool target_is_up(const Map& map, Protocol protocol, ClientId client);

// NVMe for what begins with "nqn.", else iSCSI.
Protocol protocol_of_host(std::string_view name);
std::string base_name(const Map& map);
std::string subsystem_name(const Map& map, const std::string& group);  // its NQN
// The name that a new export of the volume gets.
std::string new_target_name(const Map& map, const Volume& volume);
// The group's own address in the network of this portal, or nullptr.
const Portal* group_address_near(const Map& map, const std::string& group, std::string_view ip);

// Of the export or the share; 0: nobody. Both also know the marks of map/remote_export.h.
ClientId owner_of(const Map& map, VolumeId volume);
inline bool is_exported(const Map& map, VolumeId volume) {
  return map.exports.contains(volume) || map.shares.contains(volume) ||
         map.export_marks.contains(volume);
}
// Who could own it now, the best one first.
std::vector<ClientId> possible_owners(const Map& map, VolumeId volume);

struct PortalMove {
  std::string address;
  ClientId to = 0;
};
struct ExportMove {  // or of a share
  VolumeId volume = 0;
  ClientId from = 0, to = 0;
};
// What has to change. Portals first: owners are chosen by the map that has them.
std::vector<PortalMove> place_portals(const Map& map);
std::vector<ExportMove> place_exports(const Map& map);
// The fewest moves after which no possible owner has two more of a group, or of the shares, than
// another one.
std::vector<ExportMove> balance_exports(const Map& map);

}  // namespace sp::map
