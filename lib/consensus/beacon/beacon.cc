#include "consensus/beacon/beacon.h"

#include <algorithm>
#include <vector>

#include "cluster/map/cluster_row.h"
#include "cluster/member/key_keeper.h"
#include "cluster/wire/copy_note.h"
#include "consensus/beacon/addresses.h"
#include "consensus/beacon/confinement.h"
#include "consensus/beacon/host_sessions.h"
#include "consensus/beacon/leader.h"
#include "consensus/beacon/proposals.h"
#include "consensus/beacon/sessions.h"
#include "consensus/beacon/surveyor.h"
#include "consensus/beacon/wiper.h"
#include "platform/base/probe.h"
#include "platform/io/beat.h"

namespace sp::beacon {

namespace {

using wire::Message;
using wire::MessageType;

constexpr auto tick_interval = std::chrono::milliseconds(50);
// Most beats bring a message. The tick waits this long for it, and then needs no wake-up of its
// own.
constexpr auto tick_slack = std::chrono::milliseconds(5);
constexpr size_t queries_kept = 1024;

Status check_sizes(const Options& options) {
  const auto pages = [](uint64_t bytes) { return bytes != 0 && bytes % raft_page_bytes == 0; };
  constexpr uint64_t frames_min = 2 * uint64_t{raft_frame_bytes_max};
  if (options.log_frames_bytes < frames_min || !pages(options.log_frames_bytes))
    return Error(Code::invalid, "the agreement log needs at least " + std::to_string(frames_min) +
                                    " bytes for entries, in pages of 4096, and is given " +
                                    std::to_string(options.log_frames_bytes));
  if (!pages(options.snapshot_bytes))
    return Error(Code::invalid,
                 "snapshots of the state need space in pages of 4096 bytes, and are given " +
                     std::to_string(options.snapshot_bytes));
  if (options.log_entries_kept == 0)
    return Error(Code::invalid, "the agreement log has to keep at least one applied entry");
  return {};
}

class BeaconImpl final : public Beacon {
 public:
  BeaconImpl(io::Host& host, Options options, Callback<void(const Error&)> failed)
      : host_(host),
        options_(std::move(options)),
        node_(options_.self.service.node),
        failed_(std::move(failed)),
        timer_(host.reactor),
        links_(host, options_.key, options_.self,
               {[this](LinkId id, const wire::Identity& peer) { link_ready(id, peer); },
                [this](LinkId id, Message message) { link_message(id, message); },
                [this](LinkId id, const Error& why) { link_closed(id, why); }}),
        sessions_(host, links_, node_,
                  {[this](std::vector<std::byte> command, bool gone, Sessions::Done done) {
                     propose(std::move(command), gone, std::move(done));
                   },
                   [this](wire::NodeLeaseRequest request) { ask_leases(std::move(request)); },
                   [this](LinkId id, uint64_t request) { query_reports(id, request); },
                   [this](std::string_view name) { return consensus_->state().volume_named(name); },
                   [this](NodeId to, const wire::CopyNote& note) {
                     send(to, {MessageType::node_copy_note, 0, encode(note), {}});
                   }}),
        proposals_(host, node_, options_.self.start_id,
                   [this](const wire::ForwardCommand& forward) {
                     send(leader_, {MessageType::forward_command, 0, encode(forward), {}});
                   }) {}
  ~BeaconImpl() override { *alive_ = false; }

  void begin() {
    Consensus::Options options;
    options.self = node_;
    options.cluster = options_.self.cluster;
    options.log_path = options_.log_path;
    options.snapshot_path = options_.snapshot_path;
    options.state_path = options_.state_path;
    options.bootstrap = options_.bootstrap;
    options.log_frames_bytes = options_.log_frames_bytes;
    options.snapshot_bytes = options_.snapshot_bytes;
    options.log_entries_kept = options_.log_entries_kept;
    options.raft = options_.raft;
    options.witness = options_.witness;
    sessions_.witness = hosts_.witness = options_.witness.get();
    proposals_.prepare = [this](std::vector<std::byte>& command) { name_as_author(command); };
    options.feature_level_newest = options_.self.versions.feature_level_newest;
    Consensus::Events events;
    events.started = [this] { started(); };
    events.failed = [this](const Error& why) { fail(why); };
    events.send = [this](NodeId to, Message message) {
      if (!is_early_campaign(message)) peers_->send(to, std::move(message));
    };
    events.applied = [this](const raft::LogEntry& entry, const Envelope* envelope,
                            const state::Applied* applied) { take(entry, envelope, applied); };
    events.restored = [this] { restored(); };
    events.answered = [this](const raft::Answer& answer) { leader_part_->answered(answer); };
    events.stranger = [this](const raft::Member& member) { leader_part_->stranger(member); };
    events.settled = [this] { settled(); };
    consensus_ = std::make_unique<Consensus>(host_, std::move(options), std::move(events));
    arm_tick();
  }

  View view() const override;
  const map::Map* map() const override { return peers_ ? &consensus_->state().map() : nullptr; }
  uint64_t term_at(uint64_t index) const override {
    return peers_ ? consensus_->raft().log().term_at(index) : 0;
  }
  std::vector<GroupMember> group() const override;

 private:
  // An applied entry whose proposer is told after the map has gone out.
  struct Taken {
    raft::LogEntry entry;  // without data
    std::optional<Envelope> envelope;
    state::Applied applied;
  };

  void started();
  void fail(const Error& why);
  bool is_early_campaign(const Message& message) const;
  void arm_tick();
  void tick();
  void link_ready(LinkId id, const wire::Identity& peer);
  void link_message(LinkId id, Message& message);
  void link_closed(LinkId id, const Error& why);
  void log_malformed(NodeId from, const Message& message);
  void peer_message(NodeId from, Message message);
  void survey_message(NodeId from, const Message& message);
  void send(NodeId to, Message message);
  void take(const raft::LogEntry& entry, const Envelope* envelope, const state::Applied* applied);
  void restored();
  void settled();
  void propose(std::vector<std::byte> command, bool gone, Sessions::Done done);
  void name_as_author(std::vector<std::byte>& bytes) const;
  void ask_leases(wire::NodeLeaseRequest request);
  void query_reports(LinkId id, uint64_t request);
  void told_of_removal(NodeId from, uint64_t index);
  void told_of_later_life(NodeId from, uint32_t incarnation);
  uint32_t incarnation() const;
  void follow_group(const std::vector<map::Change>& changes);
  uint8_t protocol(NodeId peer) const {
    return peer == node_ ? options_.self.versions.protocol_newest : peers_->protocol(peer);
  }

  io::Host& host_;
  Options options_;
  NodeId node_;
  Callback<void(const Error&)> failed_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  io::Timer timer_;
  io::Instant tick_due_ = io::Instant::never();
  Links links_;
  Addresses addresses_{host_, links_, options_};
  Sessions sessions_;
  Proposals proposals_;
  HostSessions hosts_{host_, links_, node_,
                      [this](std::vector<std::byte> command, Sessions::Done done) {
                        propose(std::move(command), false, std::move(done));
                      }};
  member::KeyKeeper keys_{host_,
                          links_.networks().trust(),
                          {node_, options_.key.node_keys, options_.run_blocking},
                          [this](const map::Command& command, Sessions::Done done) {
                            proposals_.propose(map::encode(command), false, std::move(done));
                          }};
  Wiper wiper_{host_, node_, proposals_};
  Surveyor surveyor_{host_, links_.networks(), [this](NodeId leader, const wire::LinkRow& row) {
                       send(leader, {MessageType::node_survey_row, 0, encode(row), {}});
                     }};
  std::unique_ptr<Consensus> consensus_;
  std::unique_ptr<Peers> peers_;  // these two from started() on
  std::unique_ptr<Leader> leader_part_;
  NodeId leader_ = 0;
  io::Instant campaigns_from_{INT64_MIN / 2};
  struct Followed {                            // what the peers are of, beside the rows of nodes
    std::pair<raft::Index, raft::Term> group;  // its entry in the log
    map::Cluster cluster;
  };
  std::optional<Followed> followed_;
  uint64_t distributed_ = 0;          // the map's index that the sessions have
  std::vector<map::Change> changes_;  // since then
  std::vector<MapStep> steps_;        // of these
  std::vector<Taken> taken_;
  bool settling_ = false;
  bool stopped_ = false;
  uint64_t last_query_ = 0;
  std::map<uint64_t, std::pair<LinkId, uint64_t>> queries_;  // reports asked of the leader
};

// Before the log is open there is nothing to say to anybody, so nobody can connect before.
void BeaconImpl::started() {
  if (consensus_->raft().hard_state().vote == node_)
    campaigns_from_ = host_.clock.now() + 2 * limits::election_timeout_max;
  Peers::Options peers{node_,
                       consensus_->log_id(),
                       [this] { return consensus_->raft().config(); },
                       addresses_.first(),
                       [this](NodeId from, uint64_t index) { told_of_removal(from, index); },
                       [this] { return incarnation(); },
                       [this](NodeId from, uint32_t later) { told_of_later_life(from, later); },
                       [this](NodeId node) {
                         const auto& nodes = consensus_->state().map().nodes;
                         const auto row = nodes.find(node);
                         return leader_ != 0 && row != nodes.end() && row->second.up;
                       },
                       addresses_.others()};
  peers_ = std::make_unique<Peers>(host_, links_, std::move(peers));
  Leader::Options leader{node_,
                         options_.self.cluster,
                         options_.cluster_name,
                         options_.nodes,
                         options_.self.versions.feature_level_newest,
                         options_.self.versions.protocol_newest};
  leader_part_ = std::make_unique<Leader>(
      host_, *consensus_, *peers_, std::move(leader),
      Leader::Events{[this](NodeId to, Message message) { send(to, std::move(message)); },
                     [this](const map::Command& command) {
                       // However many of services wait: they may wait for this one.
                       proposals_.propose(
                           map::encode(command), false,
                           [this, name = map::name(command)](const Result<uint64_t>& result) {
                             if (result.ok()) return;
                             host_.log.warning("not agreed", {{"command", name},
                                                              {"why", result.error().message()}});
                           });
                     }});
  distributed_ = consensus_->state().map().index;
  sessions_.replaced(consensus_->state().map());
  hosts_.replaced(consensus_->state().map());
  keys_.start();
  if (Status listening = addresses_.listen(consensus_->state().map()); !listening.ok()) {
    return fail(std::move(listening).error().with("listening for beacons and services"));
  }
  peers_->tick();
}

void BeaconImpl::fail(const Error& why) {
  if (stopped_) return;
  stopped_ = true;
  timer_.cancel();
  host_.log.error("the beacon stops", {{"why", why.message()}});
  failed_(why);
}

// A leader that was restarted leaves the election to the others. They have seen the cluster serve
// until a moment ago, and this process would have to count an outage.
bool BeaconImpl::is_early_campaign(const Message& message) const {
  if (host_.clock.recent() >= campaigns_from_) return false;
  const auto body = raft::Message::decode(message.body);
  return body.ok() && body->type == raft::MessageType::pre_vote;
}

void BeaconImpl::arm_tick() {
  const io::Duration delay = io::until_beat(host_.clock, tick_interval);
  tick_due_ = host_.clock.now() + delay;
  timer_.arm(delay + tick_slack, [this] { tick(); });
}

void BeaconImpl::tick() {
  if (stopped_) return;
  arm_tick();
  if (!peers_) return;
  peers_->tick();
  consensus_->tick();
  if (!consensus_->running()) return;
  leader_part_->tick();
  wiper_.tick(*consensus_);
  if (options_.witness)
    if (const auto report = options_.witness->tick(consensus_->state().map()))
      propose(map::encode(*report), false, [](const Result<uint64_t>&) {});
  proposals_.tick();
  sessions_.tick();
  hosts_.tick(leader_part_->in_charge());
  keys_.tick(consensus_->state().map(), sessions_.keyless(), leader_part_->in_charge());
}

// connections

void BeaconImpl::link_ready(LinkId id, const wire::Identity& peer) {
  const bool accepted =
      !stopped_ && (peer.service.kind == ServiceKind::beacon ? peers_->ready(id, peer)
                    : map::is_host(peer.service.node)        ? hosts_.ready(id, peer)
                                                             : sessions_.ready(id, peer));
  if (!accepted) links_.close(id);
}

void BeaconImpl::link_message(LinkId id, Message& message) {
  if (stopped_) return;
  if (host_.clock.recent() >= tick_due_) {
    tick_due_ = io::Instant::never();
    timer_.arm({}, [this] { tick(); });
  }
  if (const auto node = peers_->node_of(id)) return peer_message(*node, std::move(message));
  if (hosts_.has(id)) return hosts_.message(id, message);
  if (peers_->keep(id, message)) return;
  sessions_.message(id, message);
}

void BeaconImpl::link_closed(LinkId id, const Error& why) {
  if (stopped_) return;
  if (sessions_.has(id))
    sessions_.closed(id, why);
  else if (hosts_.has(id))
    hosts_.closed(id);
  else
    peers_->closed(id, why.message());
}

void BeaconImpl::send(NodeId to, Message message) {
  if (to != node_) return peers_->send(to, std::move(message));
  auto held = std::make_shared<Message>(std::move(message));
  host_.reactor.post([this, alive = alive_, held] {
    if (*alive && !stopped_) peer_message(node_, std::move(*held));
  });
}

void BeaconImpl::log_malformed(NodeId from, const Message& message) {
  host_.log.warning("malformed message",
                    {{"node", from}, {"type", static_cast<int>(message.type)}});
}

void BeaconImpl::peer_message(NodeId from, Message message) {
  if (!consensus_->running()) return;
  if (from != node_ && peers_->take(from, message)) return;
  leader_part_->heard(from);
  // A node that has just lost its vote takes part until the group has let it go.
  const raft::Raft& raft = consensus_->raft();
  const raft::Member* const member = raft.config().find(from);
  const bool is_confined = links_.is_confined(from) && (member == nullptr || !member->voter);
  if (is_confined && !confined_may_send(message)) return;
  const auto malformed = [&] { log_malformed(from, message); };
  switch (message.type) {
    case MessageType::raft: {
      auto body = raft::Message::decode(message.body);
      if (!body.ok() || body->from != from) return malformed();
      if (is_confined && !confined_may_send(*body, raft.term(), raft.last_index())) return;
      // A snapshot on its way keeps the log from being compacted, until its receiver is silent.
      if (is_confined && consensus_->log_fills_up()) return;
      return consensus_->submit(raft::Receive{std::move(body).value()});
    }
    case MessageType::forward_command: {
      auto body = wire::decode<wire::ForwardCommand>(message.body);
      if (!body || body->origin != from) return malformed();
      return leader_part_->forward(from, std::move(*body));
    }
    case MessageType::forward_reply: {
      const auto body = wire::decode<wire::ForwardReply>(message.body);
      return body ? proposals_.refused(*body) : malformed();
    }
    case MessageType::node_lease_request: {
      auto body = wire::decode<wire::NodeLeaseRequest>(message.body, protocol(from));
      if (!body) return malformed();
      for (const wire::NodeService& service : body->services) {
        const bool is_of_host = map::is_host(service.service.node) && !service.wants_lease;
        if (service.service.node != from && (is_confined || !is_of_host)) return malformed();
        if (is_confined && service.service.kind != ServiceKind::client) return malformed();
      }
      return leader_part_->lease_request(from, std::move(*body));
    }
    case MessageType::node_lease_grant: {
      const auto body = wire::decode<wire::NodeLeaseGrant>(message.body, protocol(from));
      if (!body) return malformed();
      if (from != node_) leader_part_->time_told(body->time);
      leader_part_->granted(*body);
      hosts_.granted(*body);
      return sessions_.granted(*body);
    }
    case MessageType::node_confirmed: {
      const auto body = wire::decode<wire::NodeConfirmed>(message.body);
      return body ? sessions_.confirmed(body->index) : malformed();
    }
    case MessageType::node_reports_query: return leader_part_->reports_query(from, message.request);
    case MessageType::node_reports_reply: {
      const auto body = wire::decode<wire::NodeReportsReply>(message.body, protocol(from));
      if (!body) return malformed();
      const auto query = queries_.find(message.request);
      if (query == queries_.end()) return;
      const auto [link, request] = query->second;
      if (body->last || !body->ok) queries_.erase(query);
      return sessions_.reports(link, request, *body);
    }
    case MessageType::node_copy_note: {
      const auto note = wire::decode<wire::CopyNote>(message.body);
      return note ? sessions_.deliver_note(from, *note) : malformed();
    }
    default: return survey_message(from, message);
  }
}

void BeaconImpl::survey_message(NodeId from, const Message& message) {
  switch (message.type) {
    case MessageType::node_survey: {
      const auto survey = wire::decode<wire::LinkSurvey>(message.body);
      return survey ? surveyor_.start(from, *survey) : log_malformed(from, message);
    }
    case MessageType::node_survey_row: {
      auto row = wire::decode<wire::LinkRow>(message.body);
      return row ? leader_part_->survey_row(from, std::move(*row)) : log_malformed(from, message);
    }
    default: return;  // newer beacons may say more
  }
}

// the agreed state

void BeaconImpl::take(const raft::LogEntry& entry, const Envelope* envelope,
                      const state::Applied* applied) {
  leader_part_->applied(entry, envelope, applied);
  Taken& taken =
      taken_.emplace_back(Taken{{entry.index, entry.term, entry.kind, {}}, std::nullopt, {}});
  if (envelope == nullptr) return;
  changes_.insert(changes_.end(), applied->changes.begin(), applied->changes.end());
  add_step(host_, steps_, {entry.index, changes_.size()});
  taken.envelope = Envelope{envelope->origin, envelope->origin_start, envelope->number, {}};
  taken.applied.status = applied->status;
}

void BeaconImpl::restored() {
  changes_.clear();
  steps_.clear();
  taken_.clear();
  followed_.reset();
  distributed_ = consensus_->state().map().index;
  sessions_.replaced(consensus_->state().map());
  hosts_.replaced(consensus_->state().map());
  proposals_.restored();
}

// Raft has nothing more to do for now: the map goes out first, then the answers to those who
// proposed. A beacon that stops is told of no link any more, and sends nothing.
void BeaconImpl::settled() {
  if (settling_ || stopped_) return;
  settling_ = true;
  do {
    const map::Map& map = consensus_->state().map();
    const std::vector<map::Change> changes = std::exchange(changes_, {});
    const std::vector<MapStep> steps = std::exchange(steps_, {});
    const std::vector<Taken> taken = std::exchange(taken_, {});
    if (map.index != distributed_) {
      sessions_.changed(map, distributed_, changes, steps);
      hosts_.changed(map, changes);
      distributed_ = map.index;
    }
    for (const Taken& one : taken)
      proposals_.applied(one.entry, one.envelope ? &*one.envelope : nullptr, &one.applied);
    if (!taken.empty()) sessions_.reconcile();
    follow_group(changes);
    leader_ = consensus_->raft().leader();
    leader_part_->settled();
    proposals_.leader(leader_, consensus_->raft().term());
  } while (!taken_.empty());
  settling_ = false;
}

void BeaconImpl::follow_group(const std::vector<map::Change>& changes) {
  const raft::Log& log = consensus_->raft().log();
  const std::pair group(log.config_index(), log.term_at(log.config_index()));
  const map::Map& map = consensus_->state().map();
  const auto concerns_nodes = [&](const map::Change& change) {
    return change.table == map::Table::node || change.table == map::Table::removed_node ||
           (change.table == map::Table::cluster &&
            !map::has_same_settings(followed_->cluster, map.cluster));
  };
  if (followed_ && followed_->group == group && std::ranges::none_of(changes, concerns_nodes))
    return;
  followed_ = Followed{group, map.cluster};
  const auto& config = consensus_->raft().config();
  if (addresses_.follow(map)) {
    peers_->configure(addresses_.first(), addresses_.others());
    leader_part_->configure(addresses_.nodes());
  }
  peers_->follow(map, [&](NodeId node) { return config.find(node) != nullptr; });
}

// Not when this node knows better: it was added again since.
void BeaconImpl::told_of_removal(NodeId from, uint64_t index) {
  const map::Map& map = consensus_->state().map();
  if (map.index >= index && map.nodes.count(node_) != 0) return;
  SP_PROBE(beacon_told_of_its_removal);
  fail(Error(Code::refused, "node " + std::to_string(node_) +
                                " was removed from the cluster, says the beacon of node " +
                                std::to_string(from) +
                                "; stop and disable its services, or bring it back with 'sp-node "
                                "add'"));
}

// A rebuilt state begins with a snapshot. So a log that begins with its first entry is of the first
// life, whether or not anybody has said yet which of its entries were agreed.
uint32_t BeaconImpl::incarnation() const {
  const map::Cluster& cluster = consensus_->state().map().cluster;
  if (cluster.id != 0) return cluster.incarnation;
  const raft::Log& log = consensus_->raft().log();
  return log.mark().index == 0 && !log.config().members.empty() ? 1 : 0;
}

// What its log says was given up when the state was rebuilt (rescue/rebuild/rebuild.h).
void BeaconImpl::told_of_later_life(NodeId from, uint32_t later) {
  SP_PROBE(beacon_told_of_later_life);
  fail(Error(Code::refused,
             "the cluster was rebuilt without this node: the beacon of node " +
                 std::to_string(from) + " is of incarnation " + std::to_string(later) + ", " +
                 options_.log_path + " of incarnation " + std::to_string(incarnation()) +
                 "; move that file away and start again: this node then joins as a new member"));
}

void BeaconImpl::propose(std::vector<std::byte> command, bool gone, Sessions::Done done) {
  if (proposals_.count() >= options_.commands_max) {
    return done(Error(Code::transient, "too many commands wait at this beacon; ask again later"));
  }
  proposals_.propose(std::move(command), gone, std::move(done));
}

// The commands of services have their author already.
void BeaconImpl::name_as_author(std::vector<std::byte>& bytes) const {
  const auto command = map::decode(bytes);
  if (!command || command->author() != nullptr) return;
  if (auto authored = map::with_author(*command, consensus_->state().map(), options_.self.service,
                                       host_.clock.wall_ms()))
    bytes = std::move(*authored);
}

void BeaconImpl::ask_leases(wire::NodeLeaseRequest request) {
  if (leader_ == 0 || !consensus_->running()) return;
  request.start_id = options_.self.start_id;
  request.applied_index = consensus_->processed();
  request.feature_level = sessions_.feature_level(options_.self.versions.feature_level_newest);
  request.news = {host_.clock.wall_ms(), sessions_.doubles(),
                  addresses_.news(*peers_, consensus_->raft().term())};
  if (options_.add_news_of_host) options_.add_news_of_host(consensus_->state().map(), request.news);
  request.news.hears = peers_->hears();
  const auto nodes = peers_->doubles();
  request.news.doubles.insert(request.news.doubles.end(), nodes.begin(), nodes.end());
  hosts_.add_to(request);
  send(leader_, {MessageType::node_lease_request, 0, encode(request, protocol(leader_)), {}});
}

void BeaconImpl::query_reports(LinkId id, uint64_t request) {
  if (leader_ == 0) {
    wire::NodeReportsReply reply;
    const Error why = peers_->why_nobody_leads();
    reply.code = why.code();
    reply.text = why.message();
    return sessions_.reports(id, request, reply);
  }
  if (queries_.size() >= queries_kept) queries_.erase(queries_.begin());
  queries_[++last_query_] = {id, request};
  send(leader_, {MessageType::node_reports_query, last_query_, {}, {}});
}

std::vector<GroupMember> BeaconImpl::group() const {
  std::vector<GroupMember> group;
  if (!peers_) return group;
  for (const raft::Member& member : consensus_->raft().config().members)
    group.push_back({member.node, member.log_id, member.voter});
  return group;
}

View BeaconImpl::view() const {
  View view;
  if (!peers_) return view;
  const raft::Raft& raft = consensus_->raft();
  view.started = true;
  view.leads = leader_part_->in_charge();
  view.leader = raft.leader();
  view.term = raft.term();
  view.commit_index = raft.commit_index();
  view.commit_term = raft.log().term_at(raft.commit_index());
  view.last_index = raft.last_index();
  if (const auto confirmed = raft.round_confirmed_ns(); confirmed && view.leads)
    view.lease_left_ns =
        *confirmed + io::Duration(limits::lease_length).count() - host_.clock.now().ns;
  view.applied_index = consensus_->state().map().index;
  view.content_hash = consensus_->state().content_hash();
  view.log_id = consensus_->log_id();
  view.voter = raft.is_voter();
  view.abstains = raft.abstaining();
  view.voters = raft.config().voter_count();
  view.members = static_cast<uint32_t>(raft.config().members.size());
  view.commands_open = static_cast<uint32_t>(proposals_.count());
  return view;
}

}  // namespace

Result<std::unique_ptr<Beacon>> Beacon::start(io::Host& host, Options options,
                                              Callback<void(const Error&)> failed) {
  SP_CHECK(Addresses::check(options.nodes, options.self.service));
  SP_CHECK(check_sizes(options));
  auto beacon = std::make_unique<BeaconImpl>(host, std::move(options), std::move(failed));
  beacon->begin();
  return std::unique_ptr<Beacon>(std::move(beacon));
}

}  // namespace sp::beacon
