#include "consensus/beacon/host_sessions.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/field_codec.h"
#include "consensus/beacon/confinement.h"
#include "consensus/beacon/map_pieces.h"
#include "consensus/beacon/old_state.h"

namespace sp::beacon {

namespace {

using namespace std::chrono_literals;

constexpr auto host_proposal_again_after = 300ms;
constexpr auto host_tick_late = 1s;
constexpr auto absences_interval = 500ms;
constexpr auto leader_heard_within = 1500ms;
// A beacon that is up for so long has declared a dead process of its own down.
constexpr auto double_believed_after = limits::host_moves_within + 2 * limits::host_silent_after;
// A host that has been silent for longer may have gone to another beacon.
constexpr auto host_heard_within = limits::host_report_interval + 500ms;
constexpr auto key_commands_interval = 1s;  // each makes all servers judge their peers again
constexpr int64_t host_map_bytes_per_tick = int64_t{1} << 20;
constexpr int64_t host_map_bytes_least = host_map_bytes_per_tick / 16;  // that a map counts as
constexpr uint32_t commands_of_host_max = 256;
constexpr uint32_t commands_of_hosts_max = limits::beacon_commands_max / 4;
constexpr size_t host_message_bytes_max = size_t{8} << 10;
constexpr size_t host_report_bytes_max = size_t{32} << 10;
constexpr size_t host_reports_bytes_max = size_t{96} << 10;  // in one request to the leader
constexpr size_t sessions_of_host_max = 4;

bool concerns_only_cluster(const std::vector<map::Change>& changes) {
  return std::ranges::all_of(
      changes, [](const map::Change& change) { return change.table == map::Table::cluster; });
}

}  // namespace

HostSessions::HostSessions(io::Host& host, Links& links, NodeId self, Propose propose)
    : host_(host),
      links_(links),
      self_(self),
      propose_(std::move(propose)),
      ticked_(host.clock.now()),
      absences_next_(ticked_) {}

// A host trusts the keys in the map that it gets. After a rebuild of the state, that map must not
// lack the key of the beacon from which it comes.
bool HostSessions::can_serve() const {
  if (map_ == nullptr || !is_for_services(*map_) || links_.is_confined(self_)) return false;
  const auto row = map_->node_keys.find(self_);
  return row != map_->node_keys.end() && !row->second.key.empty();
}

bool HostSessions::follows_leader() const {
  return current_at_ && host_.clock.now() - *current_at_ < leader_heard_within;
}

const map::Service* HostSessions::row_of(NodeId host) const {
  const auto row = map_->services.find(map::service_of_host(host));
  return row == map_->services.end() ? nullptr : &row->second;
}

bool HostSessions::is_agreed(const Session& session) const {
  const map::Service* const row = row_of(session.identity.service.node);
  return session.registration && row != nullptr && row->start_id == session.identity.start_id;
}

// connections

bool HostSessions::ready(LinkId id, const wire::Identity& peer) {
  if (!can_serve()) return false;
  std::vector<LinkId> earlier;
  size_t others = 0;
  for (const auto& [other, session] : sessions_) {
    if (session.identity.service != peer.service) continue;
    if (session.identity.start_id == peer.start_id)
      earlier.push_back(other);
    else
      ++others;
  }
  if (others >= sessions_of_host_max) return false;
  for (const LinkId other : earlier) {
    links_.close(other);
    sessions_.erase(other);
  }
  Session& session = sessions_[id];
  session.identity = peer;
  session.waits_since = session.heard = session.propose_at = session.key_command_at =
      host_.clock.now();
  return true;
}

void HostSessions::end(LinkId id) {
  const auto ended = sessions_.extract(id);
  if (ended.empty() || !is_agreed(ended.mapped())) return;
  const wire::Identity& process = ended.mapped().identity;
  const NodeId host = process.service.node;
  if (!row_of(host)->up || map_->client_hosts.at(host).beacon != self_) return;
  // At once, because a successor waits for it with the devices of the host.
  Absence& absence = absences_[host] = {{host, process.start_id, self_}, host_.clock.now()};
  declare_down(absence);
}

void HostSessions::drop(LinkId id, const char* why) {
  host_.log.warning("a host is disconnected",
                    {{"host", sessions_.at(id).identity.service.node}, {"why", why}});
  links_.close(id);
  end(id);
}

// what hosts say

void HostSessions::message(LinkId id, const wire::Message& message) {
  using wire::MessageType;
  Session& session = sessions_.at(id);
  session.heard = host_.clock.now();
  switch (message.type) {
    case MessageType::ping: return links_.send(id, {MessageType::pong, message.request, {}, {}});
    case MessageType::register_: return take_registration(id, session, message);
    case MessageType::lease_request: return answer_lease(id, session, message);
    case MessageType::command: return take_command(id, session, message);
    default: return;  // newer hosts may say more
  }
}

void HostSessions::refuse(LinkId id, const Session& session, const std::string& why) {
  host_.log.warning("registration refused",
                    {{"host", session.identity.service.node}, {"why", why}});
  links_.send(id, {wire::MessageType::register_refused, 0, encode(wire::RegisterRefused{why}), {}});
}

void HostSessions::take_registration(LinkId id, Session& session, const wire::Message& message) {
  auto registration = wire::decode<wire::Register>(message.body, links_.protocol(id));
  if (!registration || message.body.size() > host_message_bytes_max ||
      registration->service.id != session.identity.service ||
      registration->service.start_id != session.identity.start_id || !registration->disks.empty())
    return drop(id, "malformed registration");
  if (registration->feature_level < map_->cluster.feature_level)
    return refuse(id, session,
                  fmt::format("the cluster has feature level {} and this version of sp-block knows "
                              "only levels up to {}; upgrade it",
                              map_->cluster.feature_level, registration->feature_level));
  session.is_refused = session.is_refused || !registration->service.up;
  session.registration = std::move(*registration);
  reconcile(id, session);
}

void HostSessions::answer_lease(LinkId id, Session& session, const wire::Message& message) {
  auto request = wire::decode<wire::LeaseRequest>(message.body, links_.protocol(id));
  if (!request) return drop(id, "malformed request for a lease");
  wire::LeaseGrant grant{.sent_ns = request->sent_ns};
  if (follows_leader() && session.registration) {
    // A host that waits for its turn, or for the end of another process, would gain nothing by
    // going to another beacon.
    grant.length_ns = static_cast<uint64_t>(io::Duration(limits::lease_length).count());
    grant.confirmed_index = grant_.confirmed_index;
    grant.time = grant_.time;
  }
  if (is_agreed(session)) {
    session.report =
        message.body.size() <= host_report_bytes_max ? std::move(request->report) : wire::Report();
    catch_up(id, session);
  }
  links_.send(id, {wire::MessageType::lease_grant, 0, encode(grant, links_.protocol(id)), {}});
}

Status HostSessions::check_command(Session& session, const map::Command& command) {
  const ServiceId service = session.identity.service;
  if (!host_may_propose(*map_, service.node, command)) {
    if (witness != nullptr) witness->refused(*map_, command, service);
    return Error(Code::not_authorised,
                 fmt::format("host {} may not propose this {}", service.node, map::name(command)));
  }
  if (!is_agreed(session) || !session.part)
    return Error(Code::transient, "this process is not registered as its host; ask again later");
  if (session.commands >= commands_of_host_max || commands_ >= commands_of_hosts_max)
    return Error(Code::transient, "too many commands of hosts wait; ask again later");
  if (!command.is<map::EnrolKey>()) return {};
  const io::Instant now = host_.clock.now();
  if (now < session.key_command_at)
    return Error(Code::transient, "this host has just enrolled a key; ask again later");
  session.key_command_at = now + io::Duration(key_commands_interval);
  return {};
}

void HostSessions::take_command(LinkId id, Session& session, const wire::Message& message) {
  auto body = wire::decode<wire::CommandRequest>(message.body);
  const auto command = body && message.body.size() <= host_message_bytes_max
                           ? map::decode(body->command)
                           : std::nullopt;
  const Status allowed =
      command ? check_command(session, *command)
              : Error(Code::invalid, "the beacon does not know this command; upgrade the beacon");
  ++session.commands;
  ++commands_;
  const auto reply = [this, id, request = message.request](const Result<uint64_t>& result) {
    --commands_;
    const auto found = sessions_.find(id);
    if (found == sessions_.end()) return;
    --found->second.commands;
    wire::CommandReply answer{.ok = result.ok()};
    if (result.ok()) {
      answer.index = *result;
      catch_up(id, found->second);
    } else {
      answer.code = result.error().code();
      answer.text = result.error().message();
    }
    links_.send(id, {wire::MessageType::command_reply, request, encode(answer), {}});
  };
  if (!allowed.ok()) return reply(allowed.error());
  if (auto authored =
          map::with_author(*command, *map_, session.identity.service, host_.clock.wall_ms()))
    body->command = std::move(*authored);
  propose_(std::move(body->command), reply);
}

// the map

// The row of the cluster always goes along, because its changes alone are held back.
void HostSessions::send_changes(LinkId id, Session& session,
                                const std::vector<map::Change>& changes) {
  Writer out;
  for (const map::Change& change : changes) {
    if (change.table != map::Table::cluster) map::encode(out, change);
  }
  map::encode(out, map::to_change(map_->cluster));
  for (wire::Message& piece : map_pieces(host_, session.sent_index, map_->index, out.view()))
    links_.send(id, std::move(piece));
  session.sent_index = map_->index;
}

void HostSessions::catch_up(LinkId id, Session& session) {
  if (session.part && session.sent_index != map_->index) send_changes(id, session, {});
}

void HostSessions::changed(const map::Map& map, const std::vector<map::Change>& changes) {
  map_ = &map;
  for (auto& [id, session] : sessions_) {
    if (!session.part) continue;
    const std::vector<map::Change> own = session.part->follow(map, changes, 0);
    if (!concerns_only_cluster(own)) send_changes(id, session, own);
  }
}

void HostSessions::replaced(const map::Map& map) {
  map_ = &map;
  for (auto& [id, session] : sessions_) session.part.reset();
}

// up and down

void HostSessions::send_part(LinkId id, Session& session) {
  const std::vector<std::byte> bytes =
      map::encode(session.part.emplace(session.identity.service.node).begin(*map_, 0), false);
  map_bytes_left_ -= std::max<int64_t>(std::ssize(bytes), host_map_bytes_least);
  for (wire::Message& piece : map_pieces(host_, 0, map_->index, bytes))
    links_.send(id, std::move(piece));
  session.sent_index = map_->index;
}

// Another process is up as the host. That shows nothing while its beacon is down.
void HostSessions::wait_for_other(LinkId id, Session& session, const map::ClientHost& row) {
  const io::Instant now = host_.clock.now();
  const auto node = map_->nodes.find(row.beacon);
  if (node == map_->nodes.end() || !node->second.up) session.waits_since = now;
  if (now - session.waits_since < double_believed_after || std::exchange(session.is_refused, true))
    return;
  refuse(id, session,
         fmt::format("host {} runs at {} already, so this process gets no volumes until it is "
                     "restarted. If this computer is a copy of that one, see sp-host(8)",
                     row.id, row.address));
}

void HostSessions::reconcile(LinkId id, Session& session) {
  const io::Instant now = host_.clock.now();
  const NodeId host = session.identity.service.node;
  const auto row = map_->client_hosts.find(host);
  // Without a leader, all hosts go from beacon to beacon, and must not delay the election.
  if (!follows_leader()) session.waits_since = now;
  if (!follows_leader() || !session.registration || row == map_->client_hosts.end()) return;
  const map::Service* const service = row_of(host);
  const bool is_up = service != nullptr && service->up;
  if (is_agreed(session) && !session.part && map_bytes_left_ > 0) send_part(id, session);
  if (is_up && !is_agreed(session)) return wait_for_other(id, session, row->second);
  session.waits_since = now;
  if (session.is_refused || now < session.propose_at || now - session.heard > host_heard_within ||
      (is_up && row->second.beacon == self_))
    return;
  const map::Service& given = session.registration->service;
  session.propose_at = io::Instant::never();
  propose_(map::encode(map::HostUp{host, given.start_id, self_, links_.peer(id).host, given.version,
                                   given.started_ms}),
           [this, id](const Result<uint64_t>&) {
             if (const auto found = sessions_.find(id); found != sessions_.end())
               found->second.propose_at = host_.clock.now() + host_proposal_again_after;
           });
}

void HostSessions::declare_down(Absence& absence) {
  absence.due = io::Instant::never();
  propose_(map::encode(absence.command), [this, host = absence.command.host](const auto&) {
    if (const auto found = absences_.find(host); found != absences_.end())
      found->second.due = host_.clock.now() + host_proposal_again_after;
  });
}

// The hosts of a beacon that has ended get time to register with another one.
void HostSessions::find_absences(bool leads) {
  const io::Instant now = host_.clock.now();
  std::set<NodeId> present;
  for (const auto& [id, session] : sessions_) {
    if (is_agreed(session)) present.insert(session.identity.service.node);
  }
  std::map<NodeId, Absence> absences;
  for (const auto& [host, row] : map_->client_hosts) {
    const map::Service* const service = row_of(host);
    if (service == nullptr || !service->up || present.contains(host)) continue;
    const auto node = map_->nodes.find(row.beacon);
    const bool is_orphan =
        node == map_->nodes.end() || !node->second.up || links_.is_confined(row.beacon);
    if (row.beacon != self_ && !(leads && is_orphan)) continue;
    const auto known = absences_.find(host);
    const bool goes_on = known != absences_.end() && known->second.command.beacon == row.beacon &&
                         known->second.command.start_id == service->start_id;
    absences[host] = goes_on ? known->second
                             : Absence{{host, service->start_id, row.beacon},
                                       now + io::Duration(limits::host_moves_within)};
  }
  absences_ = std::move(absences);
  for (auto& [host, absence] : absences_) {
    if (absence.due <= now) declare_down(absence);
  }
}

void HostSessions::tick(bool leads) {
  if (map_ == nullptr || (map_->client_hosts.empty() && sessions_.empty())) return;
  const io::Instant now = host_.clock.now();
  const bool has_hung = now - std::exchange(ticked_, now) > host_tick_late;
  const bool serves = can_serve();
  map_bytes_left_ = std::min<int64_t>(map_bytes_left_, 0) + host_map_bytes_per_tick;
  std::vector<std::pair<LinkId, const char*>> ended;
  for (auto& [id, session] : sessions_) {
    if (has_hung) session.heard = now;
    if (now - session.heard > limits::host_silent_after)
      ended.emplace_back(id, "it does not answer");
    else if (!serves)
      ended.emplace_back(id, "this node is confined or has no key");
    else if (session.registration &&
             session.registration->feature_level < map_->cluster.feature_level)
      ended.emplace_back(id, "it does not know the feature level of the cluster");
    else
      reconcile(id, session);
  }
  for (const auto& [id, why] : ended) drop(id, why);
  if (now < absences_next_) return;
  absences_next_ = now + io::Duration(absences_interval);
  if (!links_.is_confined(self_)) find_absences(leads);
}

// the leader

void HostSessions::add_to(wire::NodeLeaseRequest& request) {
  for (const auto& [id, session] : sessions_) {
    if (session.registration)
      request.feature_level = std::min(request.feature_level, session.registration->feature_level);
    if (session.is_refused && request.news.doubles.size() < wire::report_doubles_max) {
      const auto row = map_->client_hosts.find(session.identity.service.node);
      if (row != map_->client_hosts.end())
        request.news.doubles.push_back(
            {session.identity.service, row->second.address, links_.peer(id).host});
    }
  }
  size_t count = 0, bytes = 0;
  auto at = sessions_.upper_bound(reported_last_);
  for (size_t left = sessions_.size();
       left > 0 && count < wire::host_reports_max && bytes < host_reports_bytes_max; --left, ++at) {
    if (at == sessions_.end()) at = sessions_.begin();
    Session& session = at->second;
    if (!session.report) continue;
    const wire::NodeService& row = request.services.emplace_back(
        wire::NodeService{session.identity.service, session.identity.start_id, false,
                          *std::exchange(session.report, std::nullopt)});
    bytes += encode(wire::NodeLeaseRequest{.services = {row}}, wire::protocol_newest).size();
    ++count;
    reported_last_ = at->first;
  }
}

// By the grant before this one, because a follower is always a moment behind the leader.
void HostSessions::granted(const wire::NodeLeaseGrant& grant) {
  if (map_ != nullptr && map_->index >= grant_.confirmed_index) current_at_ = host_.clock.now();
  grant_ = grant;
}

}  // namespace sp::beacon
