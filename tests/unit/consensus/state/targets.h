// A cluster with a target group "g" whose portals are on the nodes 1 to 3, and volumes 1 to 6.
#pragma once
#include "cluster/map/target_rules.h"
#include "unit/consensus/state/world.h"

namespace sp::state::test {

struct Targets : World {
  static ClientId at(NodeId node) { return map::target_client(map::Protocol::iscsi, node); }
  static std::string portal(NodeId node) { return "10.1.0." + std::to_string(node) + ":3260"; }

  Targets() : World(4, 4) {
    done(map::RaiseFeatureLevel{map::level_of_targets});
    done(map::AddTargetGroup{"g", map::Protocol::iscsi});
    done(map::AddPortal{"g", "10.1.0.100", 3260, 24});
    for (NodeId node = 1; node <= 3; ++node) {
      start(node);
      done(map::AddPortal{"g", "10.1.0." + std::to_string(node), 3260, 0, at(node)});
    }
    done(map::PutTargetHost{"iqn.2026-01.example:Host"});
    for (int i = 1; i <= 6; ++i) done(create_volume("V_" + std::to_string(i)));
  }
  map::ServiceUp up(NodeId node, map::Protocol protocol = map::Protocol::iscsi) {
    map::ServiceUp command =
        service_up(service_of_client(map::target_client(protocol, node)), ++start_last);
    command.service.address = name_of(protocol);
    return command;
  }
  void start(NodeId node) { done(up(node)); }
  uint64_t start_of(NodeId node) const {
    return map().services.at(service_of_client(at(node))).start_id;
  }
  void stop(NodeId node) { done(map::ServiceDown{service_of_client(at(node)), start_of(node)}); }
  static map::PutExport exporting(VolumeId volume) {
    return {volume, "g", {"iqn.2026-01.example:Host"}};
  }
  ClientId owner(VolumeId volume) const { return map::owner_of(map(), volume); }
  uint32_t generation(VolumeId volume) const {
    return map().attachment(volume, owner(volume))->generation;
  }

  uint64_t start_last = 100;
};

}  // namespace sp::state::test
