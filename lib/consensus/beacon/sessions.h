// Sessions: the services that are connected to this beacon: their registration, their copy of the
// map, their leases, commands and reports.
//
// A service registers with the beacon of its own node only: so a node is up or down as a whole. A
// session makes its service up in the agreed state, its end makes it down: at once when the
// service's end closed the connection (the process is gone, or has stopped serving before it
// closed), else when its last lease has surely ended. Whatever the state says otherwise is put
// right again (reconcile). A service of another node may only look on (session_onlookers.cc).
// Thread rule: one reactor.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/map/command.h"
#include "cluster/map/map.h"
#include "cluster/map/witness.h"
#include "cluster/wire/beacon_messages.h"
#include "consensus/beacon/client_map.h"
#include "consensus/beacon/links.h"
#include "consensus/beacon/map_pieces.h"

namespace sp::beacon {

class Sessions {
 public:
  using Done = Callback<void(Result<uint64_t>)>;
  struct Events {
    Callback<void(std::vector<std::byte> command, bool gone, Done done)> propose;
    Callback<void(wire::NodeLeaseRequest)>
        ask_leases;  // to the leader; start id and applied index are filled in there
    Callback<void(LinkId, uint64_t request)> query_reports;
    Callback<VolumeId(std::string_view name)> volume_named;     // in the state; 0: there is none
    Callback<void(NodeId, const wire::CopyNote&)> pass_note{};  // to the beacon of that node
  };
  Sessions(io::Host& host, Links& links, NodeId self, Events events);
  // What this node is known to support: the least of its services; `newest` without any.
  uint32_t feature_level(uint32_t newest) const;
  std::string keyless() const;  // a registered service that has no node key; empty: there is none

  // From Links.
  bool ready(LinkId id, const wire::Identity& peer);  // false: not acceptable, close it
  void message(LinkId id, const wire::Message& message);
  void closed(LinkId id, const Error& why);
  bool has(LinkId id) const { return sessions_.count(id) != 0; }

  // From the agreed state.
  void changed(const map::Map& map, uint64_t from_index, const std::vector<map::Change>& changes,
               std::span<const MapStep> steps);
  void replaced(const map::Map& map);  // by a snapshot, or at the start
  void reconcile();
  // From the leader.
  void granted(const wire::NodeLeaseGrant& grant);
  void confirmed(uint64_t index);
  void reports(LinkId id, uint64_t request, const wire::NodeReportsReply& reply);
  // From the beacon of that node, which may be this one.
  void deliver_note(NodeId from, const wire::CopyNote& note);

  // Processes that have the number of one that lives here, and are refused.
  std::vector<wire::Double> doubles() const;

  void tick();  // every 50 ms or so
  size_t count() const { return sessions_.size(); }

  map::Witness* witness = nullptr;  // is told of refused commands; it outlives this object

 private:
  // A process whose number another one has. Its commands wait until it is known whether that lives.
  struct Held {
    wire::Register registration;
    std::vector<wire::Message> commands;
    bool refused = false;
  };
  struct Session {
    wire::Identity identity;
    std::optional<wire::Register> registration;
    std::optional<wire::Register> onlooker;  // instead of it: a service of another node
    bool register_again = false;             // its disks changed, or were not taken in
    std::set<DiskId> doubles;       // refused as long as another server has one of that id in use
    uint64_t map_index = 0;         // of what was sent, 0: nothing yet
    std::optional<ClientMap> part;  // none: it has the whole map
    io::Instant heard;
    io::Instant said;
    bool wants_lease = false;
    io::Instant asked_at;              // a lease for it, last
    uint64_t lease_sent_ns = 0;        // of its newest request, its clock
    io::Instant lease_arrived;         // of that, our clock
    io::Instant lease_end{INT64_MIN};  // of what was granted here
    wire::Report report;
    uint32_t commands = 0;     // under way
    std::optional<Held> held;  // instead of the registration
    uint64_t asked_life = 0;   // the ping that says whether it lives, 0: none is under way
    io::Instant life_due;      // of its answer

    // What decides its part of the map. Null: it gets none.
    const wire::Register* view() const {
      if (registration) return &*registration;
      return onlooker ? &*onlooker : nullptr;
    }
  };
  struct Departing {
    uint64_t start_id = 0;
    io::Instant due;
    bool gone = false;
  };
  struct Asked {  // one request to the leader
    uint64_t sent_ns = 0;
    struct One {
      LinkId link;
      uint64_t sent_ns;
      io::Instant arrived;
    };
    std::map<ServiceId, One> services;
  };

  void send(LinkId id, Session& session, wire::Message message);
  void take_map(const map::Map& map);
  VolumeId named_by(const Session& session);
  void send_map(LinkId id, Session& session);
  void send_pieces(LinkId id, Session& session, uint64_t from_index, uint64_t index, Bytes bytes);
  void refuse(LinkId id, Session& session, std::string why);
  void drop_older();
  bool refuse_older(LinkId id, Session& session, uint32_t level);
  void register_service(LinkId id, Session& session, const wire::Message& message);
  void take_in(LinkId id, Session& session, wire::Register registration);
  // session_doubles.cc
  bool is_agreed(const wire::Identity& process) const;
  bool hold_back(LinkId id, Session& session, const wire::Register& registration);
  void hold_command(LinkId id, Session& session, const wire::Message& message);
  void lives(LinkId id, Session& session, uint64_t ping);
  void refuse_double(LinkId id, Session& session, LinkId first);
  void look_at_doubles();
  void take_held();
  void release(LinkId id);
  bool may_be_copy(LinkId id, const Session& session) const;
  void command(LinkId id, Session& session, const wire::Message& message);
  void take_note(const Session& session, const wire::CopyNote& note);   // session_notes.cc
  void answer_onlooker(LinkId id, Session& session, uint64_t sent_ns);  // session_onlookers.cc
  void end(LinkId id, bool gone);
  LinkId link_of(ServiceId service) const;
  void reconcile_up(LinkId id, Session& session);
  void reconcile_down();
  void note_refused_disks(ServiceId service);
  bool may_double_come_in(const Session& session) const;
  bool lacks_disk(const Session& session) const;
  void propose(ServiceId service, const map::Command& command, bool gone);
  std::vector<LinkId> asked_for() const;
  void ask_leases();
  void note_round(const wire::NodeLeaseGrant& grant);
  bool awaits_requests(io::Instant now) const;
  void ask_soon(bool tells);  // `tells`: more is in force or settled than the leader knows

  io::Host& host_;
  Links& links_;
  NodeId self_;
  Events events_;
  io::Timer ask_timer_;
  const map::Map* map_ = nullptr;  // the State's; nullptr before the start
  // As it is sent to those that come, without buckets and with them; empty: not encoded yet. After
  // a restart of the beacon all of its node come at once.
  std::vector<std::byte> encoded_map_[4];
  std::map<LinkId, Session> sessions_;
  std::map<ServiceId, Departing> departing_;
  std::map<ServiceId, io::Instant>
      proposing_;  // ServiceUp or ServiceDown under way, or not again before
  std::deque<Asked> asked_;
  io::Instant asked_at_, ask_due_, ask_anyway_at_;
  std::optional<io::Instant> round_seen_;  // of the leader, last (beacon/lease_pace.h)
  uint64_t confirmed_ = 0;
  io::Instant granted_at_;  // of the newest grant of a leader, which had this time
  wire::ClusterTime granted_time_;
  io::Instant started_, ticked_;
  uint64_t last_ping_ = 0;
  bool knows_state_ = false;  // as it was when this beacon started; from the first grant on
  bool reconciling_ = false;
};

// May this service ask for this command? A client may take a volume for itself, by force too, and
// for nobody else; it may let one grow, and set its tags, while it has it read-write. A target
// service keeps the reservations of its exports, and may hand those on.
bool may_propose(ServiceId service, const map::Command& command);

}  // namespace sp::beacon
