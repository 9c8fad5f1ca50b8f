// Messages of beacons among themselves: commands on their way to the leader, leases of whole nodes,
// reports. (Messages of Raft have their own encoding, raft/message.h.) Fields, bytes and meaning:
// sp-protocol(7).
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/wire/member_messages.h"
#include "platform/base/result.h"

namespace sp::wire {

// The members of the agreement group that a beacon's log knows, by their log ids; none: it is in no
// group yet.
struct GroupLogs {
  std::vector<uint64_t> ids;
};
struct BeaconHello {  // first on every connection between beacons
  uint64_t log_id = 0;
  uint64_t removed_index = 0;  // not 0: in the agreed state of this index the receiver's node has
                               // left the cluster; from protocol version 2 on
  GroupLogs group;             // of the sender; from protocol version 8 on
  uint32_t incarnation = 0;    // of the agreed state that the sender has; 0: none; from protocol
                               // version 9 on
};

// A proposal on its way to the leader. {origin, origin_start, number} travels with the command
// through the log, so the origin sees by itself whether it was applied. The leader proposes it in
// no other term than `term`: once an entry of a later term is applied at the origin, the proposal
// is known to be lost and may be made again.
struct ForwardCommand {
  NodeId origin = 0;
  uint64_t origin_start = 0;
  uint64_t number = 0;
  uint64_t term = 0;
  bool gone =
      false;  // ServiceDown: the process is known to have ended, no lease has to be waited for
  std::vector<std::byte> command;
};
struct ForwardReply {  // only when it was not proposed
  uint64_t number = 0;
  uint64_t term = 0;  // of the request
  Code code = Code::failed;
  std::string text;
};

struct NodeService {
  ServiceId service;
  uint64_t start_id = 0;
  bool wants_lease = false;  // it has asked since the last request
  Report report;
};
struct NodeNews {
  int64_t wall_ms = 0;  // its clock, since 1970; 0: it does not say
  std::vector<Double> doubles;
  std::optional<NetworkNews> networks{};  // about once a second; from protocol version 10 on
  FileSystemSpace state_dir{};            // from protocol version 11 on
  StartProblem start_problem{};           // from protocol version 12 on
  uint64_t hears = 0;  // bit N: it hears the beacon of node N; from protocol version 13 on
};
// Of hosts that are no nodes, in one request, beside the services of the node.
constexpr uint32_t host_reports_max = 128;
struct NodeLeaseRequest {  // also the sign of life of a node
  uint64_t sent_ns = 0;    // the asking beacon's clock; echoed
  uint64_t start_id = 0;   // of the beacon
  uint64_t applied_index = 0;
  std::vector<NodeService> services;
  uint32_t feature_level = 1;  // newest that the beacon and all services of the node support; from
                               // protocol version 2 on
  NodeNews news;               // from protocol version 9 on
};
struct NodeLeaseGrant {
  uint64_t sent_ns = 0;
  uint64_t length_ns = 0;
  uint64_t confirmed_index = 0;
  std::vector<ServiceId> granted;
  ClusterTime time;  // from protocol version 9 on
};
struct NodeConfirmed {
  uint64_t index = 0;
};

struct LinkTarget {
  ServiceId service;
  std::string address;
};
// The leader has a beacon try whether it can connect to these services. The answer is a LinkRow.
struct LinkSurvey {
  uint64_t number = 0;
  std::vector<LinkTarget> targets;
};
struct LinkResult {
  ServiceId service;
  uint8_t tries = 0, failures = 0;
  uint32_t quickest_us = 0;  // of the tries that succeeded
};
struct LinkRow {
  uint64_t number = 0;
  std::vector<LinkResult> results;
};

struct NodeReportsReply {  // the query has no body
  bool ok = false;
  Code code = Code::failed;
  std::string text;
  bool last = true;
  std::vector<ServiceReport> reports;
};

}  // namespace sp::wire
