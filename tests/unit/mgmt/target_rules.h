// Target services for the map of a FakeMember.
#pragma once
#include "cluster/map/target_rules.h"
#include "fake_member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt::test {

// As if it had registered; it gets nothing before the next command.
inline ClientId start_target(map::Map& map, map::Protocol protocol, NodeId node, uint8_t k = 1) {
  const ClientId client = map::target_client(protocol, node, k);
  const ServiceId id = service_of_client(client);
  map.services[id] = {
      .id = id, .up = true, .start_id = 7, .address = std::string(name_of(protocol))};
  return client;
}

}  // namespace sp::mgmt::test
