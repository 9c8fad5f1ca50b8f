// Makes a FakeMember apply the commands about targets by the rules of the real state.
#pragma once
#include "cluster/map/target_rules.h"
#include "consensus/state/apply.h"
#include "fake_member.h"

namespace sp::api::test {

inline Status apply_really(map::Map& map, const map::Command& command) {
  const state::Draft::VolumeNames names;
  state::Draft draft(map, names);
  Status status = state::apply(draft, command);
  if (!status.ok()) draft.roll_back();
  return status;
}

inline void use_rules_of_targets(FakeMember& member) {
  member.other_rules = [&member](const map::Command& command) -> std::optional<Status> {
    using namespace map;
    if (!command
             .is<NameTargets, AddTargetGroup, DeleteTargetGroup, AddPortal, DeletePortal,
                 PutTargetHost, DeleteTargetHost, PutExport, DeleteExport, MoveExport, PutShare>())
      return std::nullopt;
    return apply_really(member.row, command);
  };
}

// As if it had registered; it gets nothing before the next command.
inline ClientId start_target(map::Map& map, map::Protocol protocol, NodeId node, uint8_t k = 1) {
  const ClientId client = map::target_client(protocol, node, k);
  const ServiceId id = service_of_client(client);
  map.services[id] = {
      .id = id, .up = true, .start_id = 7, .address = std::string(name_of(protocol))};
  return client;
}

}  // namespace sp::api::test
