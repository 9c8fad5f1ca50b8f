// The calls about nodes, their maintenance and their networks.
#pragma once
#include "api/call.h"

namespace sp::api {

inline constexpr Rule as_node_id = as::range(1, limits::nodes_max);

struct SpNodeAdd {
  static constexpr CallInfo call{"POST", "SpNodeAdd", "Add a node to the cluster.",
                                 needs(Role::admin)};
  NodeId id = 0;
  std::string name{}, address{}, fault_set{};
  std::optional<bool> voting{};  // by default true
  std::string room{};
  void fields(Schema& v) {
    v("id", id, as_node_id);
    v("name", name);
    v("address", address);
    v("faultSet", fault_set, as::optional);
    v("voting", voting);
    v("room", room, as::optional);
  }
};

struct SpNodeRemove {
  static constexpr CallInfo call{"POST", "SpNodeRemove/{node}", "Remove a node permanently.",
                                 needs(Role::admin)};
  std::string node{};
  bool force = false;
  void fields(Schema& v) {
    v.path(node);
    v("force", force, as::optional);
  }
};

struct SpServerForget {
  static constexpr CallInfo call{"POST", "SpServerForget/{node}",
                                 "Stop expecting a server that is down and has no disk.",
                                 needs(Role::admin)};
  std::string node{};
  uint32_t server = 1;
  void fields(Schema& v) {
    v.path(node);
    v("server", server, as::range(1, limits::servers_per_node_max));
  }
};

struct SpNodeSetVoting {
  static constexpr CallInfo call{"POST", "SpNodeSetVoting/{node}",
                                 "Set whether a node votes in elections and counts for the quorum.",
                                 needs(Role::admin)};
  std::string node{};
  bool voting = true;
  void fields(Schema& v) {
    v.path(node);
    v("voting", voting);
  }
};

struct SpFeatureLevelRaise {
  static constexpr CallInfo call{"POST", "SpFeatureLevelRaise",
                                 "Raise the feature level of the cluster.", needs(Role::admin)};
  uint32_t level = 0;
  std::optional<bool> healing{}, splitting{};  // false keeps it off
  void fields(Schema& v) {
    v("level", level, as::range(1, UINT32_MAX));
    v("healing", healing);
    v("splitting", splitting);
  }
};

struct MaintenanceSet {
  static constexpr CallInfo call{"POST", "MaintenanceSet", "Put a node into maintenance.",
                                 needs(Role::operator_)};
  static constexpr uint64_t duration_s_max = 30 * 24 * 3600;
  static constexpr size_t description_bytes_max = 200;
  NodeId node = 0;
  int64_t duration_s = 0;
  bool force = false;                                                       // skips all checks
  std::optional<uint32_t> copies_min{}, copies_away_max{}, voters_spare{};  // see map::StopLimits
  std::optional<uint32_t> nodes_max{};
  std::string description{};
  void fields(Schema& v) {
    v("nodeId", node, as_node_id);
    v("duration", duration_s, as::range(1, duration_s_max));
    v("force", force, as::optional);
    v("minOkReplicas", copies_min, as::range(0, limits::copies_in_rooms));
    v("maxReplicationDecrease", copies_away_max, as::range(0, limits::copies_in_rooms));
    v("votingSafetyMargin", voters_spare, as::range(0, limits::nodes_max));
    v("maxNodesInMaintenance", nodes_max, as::range(1, limits::nodes_max));
    v("description", description, as::optional);
    v.check(description.size() <= description_bytes_max, "description: at most 200 bytes");
  }
};

struct MaintenanceComplete {
  static constexpr CallInfo call{"POST", "MaintenanceComplete", "End the maintenance of a node.",
                                 needs(Role::operator_)};
  NodeId node = 0;
  void fields(Schema& v) { v("nodeId", node, as_node_id); }
};

struct SpRoomMaintenanceSet {
  static constexpr CallInfo call{"POST", "SpRoomMaintenanceSet/{room}",
                                 "Put all nodes of a room into maintenance.",
                                 needs(Role::operator_)};
  std::string room{};
  int64_t duration_s = 0;
  bool force = false;  // skips all checks
  std::string description{};
  void fields(Schema& v) {
    v.path(room);
    v("duration", duration_s, as::range(1, MaintenanceSet::duration_s_max));
    v("force", force, as::optional);
    v("description", description, as::optional);
    v.check(description.size() <= MaintenanceSet::description_bytes_max,
            "description: at most 200 bytes");
  }
};

struct SpRoomMaintenanceComplete {
  static constexpr CallInfo call{"POST", "SpRoomMaintenanceComplete/{room}",
                                 "End the maintenance of all nodes of a room.",
                                 needs(Role::operator_)};
  std::string room{};
  void fields(Schema& v) { v.path(room); }
};

struct SpNetworkDrain {
  static constexpr CallInfo call{"POST", "SpNetworkDrain",
                                 "Move all traffic away from a network, or allow it there again.",
                                 needs(Role::operator_)};
  uint32_t network = 1;
  bool end = false;
  void fields(Schema& v) {
    v("network", network, as::range(1, limits::networks_max));
    v("end", end, as::optional);
  }
};

}  // namespace sp::api
