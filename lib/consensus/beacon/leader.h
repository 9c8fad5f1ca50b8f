// Leader: admits commands, grants leases, watches nodes, keeps the group's members, collects
// reports. Its tables live for one leadership; nothing of them is agreed.
//
// Rules that keep two servers from serving one set as its primary:
//  - A lease is granted only after a majority has answered a round that began after the request
//    came, by the established leader, to a service that the applied state shows as up with this
//    start id, and of which no ServiceDown, NodeDown or restart is on its way through the log.
//  - ServiceDown of a process that may still live, ServiceUp of its successor and NodeDown wait
//    until every lease granted to it has ended.
//  - A live server whose copy stops acting gets no lease until it says that this is in force there.
//    The next epoch is activated only then, or when its lease is over: any copy may answer reads.
//  - A server gets a lease only when what was confirmed to others is in force there; a new leader
//    takes all that it found committed for confirmed.
//  - After a time in which the cluster has served nothing, leases and commands wait until that
//    outage is counted, and a server gets a lease only when the count is in force there.
// Commands wait until the era of this leadership has begun (map/era.h). Instants are of this clock;
// leases count from the arrival of requests, with twice the drift bound on top. One reactor.
#pragma once
#include <deque>
#include <set>
#include <tuple>

#include "cluster/map/layer_index.h"
#include "consensus/beacon/cluster_clock.h"
#include "consensus/beacon/consensus.h"
#include "consensus/beacon/link_watch.h"
#include "consensus/beacon/peers.h"

namespace sp::beacon {

class Leader {
 public:
  struct Options {
    NodeId self = 0;
    ClusterId cluster = 0;
    std::string cluster_name;
    std::vector<map::Node> nodes;  // from sp.toml
    uint32_t feature_level_newest = Versions().feature_level_newest;
    uint8_t protocol = Versions().protocol_newest;  // of this beacon
  };
  struct Events {
    Callback<void(NodeId, wire::Message)> send;   // to the beacon of a node, this one too
    Callback<void(const map::Command&)> propose;  // by this beacon's Proposals
  };
  Leader(io::Host& host, Consensus& consensus, Peers& peers, Options options, Events events);

  // What the other beacons (and this one) say.
  void heard(NodeId node);
  void forward(NodeId from, wire::ForwardCommand command);
  void lease_request(NodeId from, wire::NodeLeaseRequest request);
  void reports_query(NodeId from, uint64_t request);
  void survey_row(NodeId from, wire::LinkRow row);
  void time_told(const wire::ClusterTime& time);    // by another one that leads
  void granted(const wire::NodeLeaseGrant& grant);  // to this node, by any leader
  // sp.toml was read again. Only the addresses and rooms of nodes change.
  void configure(std::vector<map::Node> nodes) { options_.nodes = std::move(nodes); }
  // What Consensus says.
  void answered(const raft::Answer& answer);
  void applied(const raft::LogEntry& entry, const Envelope* envelope,
               const state::Applied* applied);
  void stranger(const raft::Member& member);
  void settled();
  void tick();  // every 50 ms or so

  bool in_charge() const;  // established, and no lease of an earlier leader is alive

 private:
  using CommandKey = std::tuple<NodeId, uint64_t, uint64_t>;  // origin, its start, number
  struct Service {
    uint64_t start_id = 0;
    wire::Report report;
    io::Instant reported;
  };
  struct LogWatch {
    raft::Index awaited = 0;  // a committed entry that the node has to store
    io::Instant awaited_since;
    bool is_stuck = false;
    bool is_taken_out = false;  // it counts as silent
    io::Instant check_at;       // whether it may be taken out
  };
  struct NodeWatch {
    io::Instant heard;
    std::map<ServiceId, Service> services;
    io::Instant proposed{INT64_MIN / 2};  // NodeUp or NodeDown, last
    uint32_t feature_level = 0;           // that it says it supports, 0: has not said
    std::vector<wire::Double> doubles;    // that it sees
    wire::NetworkNews networks;
    LogWatch log;
    wire::FileSystemSpace state_dir;
    wire::StartProblem start_problem;
    map::NodeMask hears = 0;
    std::optional<io::Instant> missed_since{};  // another beacon hears it, and this one does not
  };
  struct LeaseAsk {
    NodeId node = 0;
    uint64_t sent_ns = 0;
    io::Instant received;
    std::vector<std::pair<ServiceId, uint64_t>> services;
    io::Instant first_lease_end = io::Instant::never();  // of what these services have
  };
  struct Held {
    NodeId from = 0;
    wire::ForwardCommand forward;
    map::Command command;
    io::Instant since;
  };
  struct Departing {  // on its way through the log: no leases for it
    NodeId node = 0;  // a whole node, or
    std::optional<ServiceId> service;
    uint64_t tag = 0;
  };
  enum class Verdict { proposed, refused, wait };
  struct Holder {  // an acting copy, and where its disk is
    DiskId disk = 0;
    ServiceId server;
    auto operator<=>(const Holder&) const = default;
  };
  struct CutWatch {
    map::MovePhase phase{};  // of the move that it is for
    io::Instant seen;        // so, by this leader, first
    io::Instant proposed;    // CloseCut, last
  };
  struct GroupWatch {         // what the sets of a group are, until a set, disk or server changes
    bool may_decide = false;  // all of them; else there are no primaries
    std::vector<std::pair<ServiceId, uint64_t>> primaries;  // each server once, with its start id
    size_t awaited = 0;  // the one that a cut has waited for last
  };
  struct OutageWatch {
    uint32_t awaited = 0;  // the count that is on its way through the log
    uint64_t floor = 0;    // a map that has the last count
    io::Instant counted_at{INT64_MIN / 2}, proposed{INT64_MIN / 2};
  };
  struct Dropped {  // a live server whose copy of the set acts no more
    ServiceId server;
    uint64_t index = 0;
  };
  struct Survey {
    uint64_t number = 0;
    map::NodeMask asked = 0;
    std::map<ServiceId, uint64_t> start_ids;  // of the servers that are tried
    std::map<NodeId, std::vector<wire::LinkResult>> rows;
  };
  struct LinkState {
    static constexpr io::Instant long_ago{INT64_MIN / 2};
    std::optional<Survey> survey;        // under way
    io::Instant begun = long_ago;        // the newest survey
    io::Instant known_since = long_ago;  // when the newest finished one began
    // The last reason for a survey: a sign, a complaint of a service, and a need for haste.
    io::Instant suspected = long_ago, complained = long_ago, awaited = long_ago;
    io::Duration longest_wait{};                  // of a request, since the last survey
    std::map<ServiceId, map::Service> newcomers;  // processes that the map may not know
    LinkWatch watch;
    map::LinkMatrix in_force;
    map::NodeMask apart = 0;
    map::NodeMask stranded = 0;       // those of them that reach no other server well
    io::Instant declared = long_ago;  // their services, as down
    map::NodeMask judged_missed = 0;  // whether sets wait without these, and when
    io::Instant judged = long_ago;
    io::Instant outdone = long_ago;  // another voter had better links
    io::Instant handed_over = long_ago;
  };

  bool leading() const { return term_ != 0; }
  void begin();
  void end();
  std::vector<Holder> holders_of(const map::DiskSet& set) const;
  void learn_holders();
  // leader_commands.cc
  void take(const CommandKey& key);
  Verdict admit(Held& held);
  bool must_wait(const Held& held);
  bool fits_into_buckets(const map::Command& command) const;
  void turn_complaint_around(map::SetEvict& evict) const;
  size_t unreachable_count(ServiceId service) const;
  bool lease_over(ServiceId service) const, node_leases_over(NodeId node) const;
  void retry_held();
  void refuse(NodeId from, const wire::ForwardCommand& forward, Code code, std::string text);
  void note_holders(uint64_t index, const std::vector<map::Change>& changes);
  void drop(SetId set, ServiceId server, uint64_t index);
  // leader_leases.cc
  bool awaits_requests(io::Instant now) const;
  void start_round(), finish_round();
  bool may_serve(ServiceId service, uint64_t start_id) const;
  const Service* watched(ServiceId service) const;
  uint64_t fenced_index(ServiceId service) const;
  void raise_confirmed();
  // leader_news.cc
  bool has_era() const;
  void begin_era();
  uint8_t protocol(NodeId node) const;
  void take_news(NodeId from, wire::NodeNews news);
  void keep_time();
  wire::ServiceReport report_of_node(NodeId node, const NodeWatch& watch) const;
  // leader_outages.cc
  bool has_counted_outage(bool may_end_it);  // if not, it proposes the count
  // leader_cuts.cc
  void note_cut_floor(uint64_t index, const std::vector<map::Change>& changes);
  void close_cuts();
  std::optional<bool> verdict(const map::Cut& cut, const CutWatch& watch);
  uint64_t floor_of(const map::Cut& cut) const;
  GroupWatch watch_group(GroupId group) const;
  bool is_settled(GroupId group, uint64_t floor);
  bool is_settled(const map::Cut& cut);
  // leader_merges.cc
  void splice_layers();
  void keep_empty(GroupId group, std::vector<VolumeId>& layers) const;
  // leader_members.cc
  void watch_nodes();
  void keep_nodes();
  void tell_of_low_level();
  std::vector<map::Node> wanted_nodes() const;
  void keep_members();
  std::optional<raft::MemberChange> wanted_change() const;
  bool hand_over();
  // leader_stuck.cc
  void watch_log(const map::Node& node, NodeWatch& watch);
  void try_logs();
  bool is_taken_out(NodeId node) const;
  // leader_survey.cc
  map::NodeMask heard_nodes(io::Duration within = limits::node_silent_after) const;
  map::NodeMask voters() const;
  std::vector<map::Service> running_servers() const;
  bool is_serving(ServiceId server) const;
  void note_report(const wire::Report& report);
  bool awaits_survey(const Held& held, map::NodeMask nodes, io::Duration slack);
  bool suspects_links() const;
  void survey_early(), tend_survey(), begin_survey(), finish_survey();
  // leader_links.cc
  bool has_link_rules() const;
  void watch_links();
  map::Holdings holdings() const;
  map::NodeMask choose_kept_nodes();
  void follow_links();
  bool is_set_apart(const map::Service& service) const;
  map::Leaver leaver_of(const map::DiskSet& set) const;
  void replace_lonely_primaries();
  std::optional<Verdict> admit_by_links(Held& held, std::string& why);
  std::optional<Verdict> admit_return(const Held& held, const map::Service& service,
                                      std::string& why);
  std::optional<Verdict> admit_eviction(Held& held, map::SetEvict& evict, std::string& why);
  std::optional<Verdict> admit_suspension(const Held& held, DiskId disk, std::string& why);
  void note_missed_nodes();
  void hand_over_for_links(NodeId to, const char* why);
  map::NodeMask voters_that_hear(map::NodeMask nodes, int count) const;
  void seek_wider_leader();
  void judge_own_links(const LinkResults& results, map::NodeMask voters, map::NodeMask measuring);
  wire::LinkNews link_news() const;
  void acquit_disks(NodeId complainer, wire::Report& report) const;
  // leader_seat.cc
  void tend_seat();
  void delay_own_campaigns();
  void return_to_first_side();
  // leader_nodes.cc
  std::optional<Verdict> admit_node_command(const Held& held, std::string& why);
  std::optional<Verdict> admit_leaving(const Held& held, NodeId node, std::string& why);
  std::optional<Verdict> admit_revocation(NodeId node, std::string& why) const;
  bool answers(const raft::Member& member) const;
  std::string no_quorum_without(NodeId node) const;  // why not; empty: there is one
  std::string unsupported_by(uint32_t level) const;

  io::Host& host_;
  Consensus& consensus_;
  Peers& peers_;
  Options options_;
  Events events_;
  io::Timer round_timer_;
  uint64_t last_tag_ = 0;
  NodeId leader_before_ = 0;  // whom this node followed last, and when it was heard
  io::Instant leader_before_heard_;
  uint64_t term_ = 0;     // of the leadership that the tables belong to, 0: not leading
  bool charged_ = false;  // in_charge() was seen in this term
  uint64_t era_ = 0;      // that begins with this leadership
  io::Instant era_proposed_;
  // When this process last saw the cluster serve, under any leader.
  io::Instant served_at_{INT64_MIN / 2};
  OutageWatch outage_;
  LinkState links_;
  io::Duration campaign_delay_{};             // that Raft was told last
  std::optional<io::Instant> healthy_since_;  // while the leader is outside the first side
  io::Instant seat_checked_{INT64_MIN / 2};
  NodeId handed_over_by_ = 0;  // to this leadership; 0: it began with a timeout
  io::Instant began_;
  std::map<NodeId, NodeWatch> nodes_;
  std::map<NodeId, Service> hosts_;  // that are no nodes, whichever beacon has reported on them
  std::map<ServiceId, io::Instant> lease_end_;
  std::map<ServiceId, uint64_t> fence_floor_;
  uint64_t confirmed_ = 0;
  io::Timer confirm_pause_{host_.reactor};  // confirmed_ does not rise while it is armed
  ServiceId awaited_;                       // whose report has kept confirmed_ from rising last
  std::map<VolumeId, CutWatch> cuts_;
  std::map<GroupId, GroupWatch> groups_;
  // Reports made under an older map than a floor say nothing.
  uint64_t sets_floor_ = 0;                  // about any cut
  std::map<VolumeId, uint64_t> own_floors_;  // about this cut
  uint64_t cut_floor_ = 0;                   // about moves and merges; no other floor is higher
  std::optional<map::LayerIndex> layers_;
  std::optional<std::vector<map::Merge>> merges_;  // as map::merges_of; none: layers have changed
  io::Instant merges_next_;
  std::deque<LeaseAsk> asking_;
  std::vector<LeaseAsk> in_round_;
  uint64_t round_tag_ = 0;
  raft::Index round_index_ = 0;  // not 0: the round is confirmed, the state has to reach this
  io::Instant round_started_{INT64_MIN};

  std::set<CommandKey> taken_;
  std::map<uint64_t, std::pair<NodeId, wire::ForwardCommand>>
      proposed_;  // by tag, until Raft has answered; without the command
  std::map<CommandKey, Departing> departing_;
  std::deque<Held> held_;
  std::optional<CommandKey> leaving_;  // a member's leave that is on its way through the log
  std::map<SetId, std::vector<Holder>> holders_;
  std::map<SetId, std::vector<Dropped>> dropped_;
  io::Instant members_changed_{INT64_MIN}, handed_over_{INT64_MIN}, put_nodes_at_{INT64_MIN};
  raft::Index logs_tried_index_ = 0;  // the last entry, since `logs_tried_`
  io::Instant logs_tried_;
  io::Instant level_low_since_ = host_.clock.now();
  uint64_t leave_index_ = 0;  // of the log, when a voter was first seen to leave; 0: none leaves
  ClusterClock clock_;        // goes on from one leadership to the next
};

// The longest that a lease can last on our clock, counted from the arrival of the request for it.
io::Duration lease_bound();

}  // namespace sp::beacon
