// HostSessions: the hosts that are no nodes (map/client_host.h), and are connected to this beacon.
//
// The agreed state says which process is a host, and at which beacon. Only that process gets the
// map and may propose commands. Servers refuse every other process too, so a copy of a host never
// writes beside its original. The lease of a host promises nothing. It only says that this beacon
// follows a leader, and a host without a lease goes to another beacon.
//
// A host hears at once about the changes of its part of the map. It hears about other changes with
// its next lease, so that a thousand hosts do not multiply the work of each command.
// Thread rule: one reactor. The Links outlive this object.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "cluster/map/witness.h"
#include "cluster/wire/beacon_messages.h"
#include "consensus/beacon/client_map.h"
#include "consensus/beacon/links.h"

namespace sp::beacon {

class HostSessions {
 public:
  using Done = Callback<void(Result<uint64_t>)>;
  using Propose = Callback<void(std::vector<std::byte> command, Done done)>;
  HostSessions(io::Host& host, Links& links, NodeId self, Propose propose);

  // From Links.
  bool ready(LinkId id, const wire::Identity& peer);  // false: not acceptable, close it
  void message(LinkId id, const wire::Message& message);
  void closed(LinkId id) { end(id); }
  bool has(LinkId id) const { return sessions_.contains(id); }

  // From the agreed state. The map outlives this object.
  void changed(const map::Map& map, const std::vector<map::Change>& changes);
  void replaced(const map::Map& map);

  // With the leader. A request takes the reports of a few hosts, in turns.
  void add_to(wire::NodeLeaseRequest& request);
  void granted(const wire::NodeLeaseGrant& grant);

  // Every 50 ms or so. The leading beacon also looks after the hosts of nodes that are down.
  void tick(bool leads);

  map::Witness* witness = nullptr;  // is told of refused commands; it outlives this object

 private:
  struct Session {
    wire::Identity identity;
    std::optional<wire::Register> registration;
    std::optional<ClientMap> part;  // none: it has no map yet
    uint64_t sent_index = 0;
    io::Instant heard;
    io::Instant waits_since;             // for the end of another process of its host
    io::Instant key_command_at;          // not before
    io::Instant propose_at;              // HostUp; never while one is under way
    std::optional<wire::Report> report;  // that the leader has not got yet
    uint32_t commands = 0;               // under way
    bool is_refused = false;             // as a second process of its host
  };
  // The state has a host up that has no session where the state says.
  struct Absence {
    map::HostDown command;
    io::Instant due;  // never while the command is under way
  };

  bool can_serve() const;
  bool follows_leader() const;
  const map::Service* row_of(NodeId host) const;
  bool is_agreed(const Session& session) const;
  void end(LinkId id);
  void drop(LinkId id, const char* why);
  void take_registration(LinkId id, Session& session, const wire::Message& message);
  void answer_lease(LinkId id, Session& session, const wire::Message& message);
  void take_command(LinkId id, Session& session, const wire::Message& message);
  Status check_command(Session& session, const map::Command& command);
  void send_changes(LinkId id, Session& session, const std::vector<map::Change>& changes);
  void catch_up(LinkId id, Session& session);
  void refuse(LinkId id, const Session& session, const std::string& why);
  void send_part(LinkId id, Session& session);
  void wait_for_other(LinkId id, Session& session, const map::ClientHost& row);
  void reconcile(LinkId id, Session& session);
  void find_absences(bool leads);
  void declare_down(Absence& absence);

  io::Host& host_;
  Links& links_;
  const NodeId self_;
  Propose propose_;
  const map::Map* map_ = nullptr;
  std::map<LinkId, Session> sessions_;
  std::map<NodeId, Absence> absences_;
  LinkId reported_last_ = 0;
  uint32_t commands_ = 0;                  // of all hosts, under way
  int64_t map_bytes_left_ = 0;             // that may be sent before the next tick
  wire::NodeLeaseGrant grant_;             // the newest from a leader
  std::optional<io::Instant> current_at_;  // the map had all that a leader had confirmed
  io::Instant ticked_, absences_next_;
};

}  // namespace sp::beacon
