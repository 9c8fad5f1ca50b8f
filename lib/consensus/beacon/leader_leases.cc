// Leases: one round of heartbeats answers all that have asked before it began.
#include <algorithm>

#include "cluster/map/target_rules.h"
#include "consensus/beacon/leader.h"
#include "consensus/beacon/lease_pace.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

using wire::MessageType;

namespace {
constexpr auto client_report_kept = std::chrono::milliseconds(1500);
constexpr size_t asking_max = 4096;  // more than nodes may ask while a lease lasts
// Between two rises of the confirmed index, for each lease: a rise costs the leader a look at each
// lease, and a message to each node.
constexpr auto confirm_interval_of_lease = std::chrono::microseconds(30);

// Servers, and sp-nfs, which answers from a cache: a confirmed map is in force at all of them that
// have a lease.
bool answers_by_itself(const map::Map& map, ServiceId id) {
  if (id.kind != ServiceKind::client) return id.kind == ServiceKind::server;
  const auto row = map.services.find(id);
  return row != map.services.end() && protocol_of(row->second) == map::Protocol::nfs;
}

// The management service believes what it reads about disks, and may empty the trash for it. A
// client may run on a computer that nobody trusts.
void keep_what_clients_know(wire::Report& report) {
  report = {.fenced_index = report.fenced_index,
            .settled_index = report.settled_index,
            .unreachable = std::move(report.unreachable),
            .requests_waiting = std::move(report.requests_waiting),
            .news = {.target = std::move(report.news.target),
                     .requests = std::move(report.news.requests)}};
}
}  // namespace

void Leader::lease_request(NodeId from, wire::NodeLeaseRequest request) {
  if (!leading()) return;
  const io::Instant now = host_.clock.now();
  NodeWatch& watch = nodes_[from];
  watch.heard = now;
  watch.feature_level = request.feature_level;
  take_news(from, std::move(request.news));
  LeaseAsk ask{from, request.sent_ns, now, {}};
  std::map<ServiceId, Service> services;
  for (wire::NodeService& service : request.services) {
    if (service.service.kind == ServiceKind::client) keep_what_clients_know(service.report);
    note_report(service.report);
    if (map::is_host(service.service.node)) {
      hosts_[service.service.node] = {service.start_id, std::move(service.report), now};
      continue;
    }
    if (service.wants_lease) {
      ask.services.emplace_back(service.service, service.start_id);
      const auto end = lease_end_.find(service.service);
      ask.first_lease_end =
          std::min(ask.first_lease_end, end == lease_end_.end() ? now : end->second);
    }
    services[service.service] = {service.start_id, std::move(service.report), now};
  }
  // One request does not take all clients of a node that has many: they come in turns.
  for (auto& [id, service] : watch.services)
    if (id.kind == ServiceKind::client && now - service.reported < client_report_kept)
      services.try_emplace(id, std::move(service));
  watch.services = std::move(services);
  if (charged_) raise_confirmed();
  if (charged_) close_cuts();
  if (!held_.empty()) retry_held();
  if (!leading()) return;
  if (asking_.size() >= asking_max) asking_.pop_front();
  asking_.push_back(std::move(ask));
  start_round();
}

// Some node has not asked yet, and the services that have asked can wait for it.
bool Leader::awaits_requests(io::Instant now) const {
  const auto is_up = [](const auto& node) { return node.second.up; };
  if (std::ssize(asking_) >= std::ranges::count_if(consensus_.state().map().nodes, is_up))
    return false;
  return std::ranges::all_of(asking_, [now](const LeaseAsk& ask) {
    return LeasePace::may_wait(now, ask.first_lease_end);
  });
}

void Leader::start_round() {
  if (round_tag_ != 0 || asking_.empty()) return;
  const io::Instant now = host_.clock.now();
  const LeasePace pace(consensus_.state().map().nodes.size());
  io::Instant due = round_started_ + pace.round_interval();
  if (awaits_requests(now))
    due = std::max(due, asking_.front().received + pace.leader_gathers_for());
  if (const uint32_t draw = SP_BUGGIFY(leader_rounds_late, host_); draw != 0 && due > now)
    due = due + std::chrono::milliseconds(draw % 200);
  if (round_started_.ns != INT64_MIN && due > now)
    return round_timer_.arm(due - now, [this] { start_round(); });
  round_timer_.cancel();
  round_started_ = now;
  in_round_.assign(std::make_move_iterator(asking_.begin()),
                   std::make_move_iterator(asking_.end()));
  asking_.clear();
  round_tag_ = ++last_tag_;
  round_index_ = 0;
  consensus_.submit(raft::ReadBarrier{round_tag_});
}

void Leader::finish_round() {
  if (round_index_ == 0 || consensus_.processed() < round_index_ || !charged_ || !in_charge())
    return;
  if (!has_counted_outage(false)) return;
  const std::vector<LeaseAsk> asks = std::move(in_round_);
  in_round_.clear();
  round_tag_ = round_index_ = 0;
  const auto confirmed_round = consensus_.raft().round_confirmed_ns();
  const auto length = static_cast<uint64_t>(io::Duration(limits::lease_length).count());
  for (const LeaseAsk& ask : asks) {
    // The barrier promises it; a lease on anything older could outlive the next election.
    if (!confirmed_round || *confirmed_round < ask.received.ns) continue;
    wire::NodeLeaseGrant grant;
    grant.sent_ns = ask.sent_ns;
    grant.length_ns = length;
    grant.confirmed_index = confirmed_;
    grant.time = clock_.time(host_.clock.now());
    for (const auto& [service, start_id] : ask.services) {
      if (!may_serve(service, start_id)) continue;
      grant.granted.push_back(service);
      const io::Instant granted_end = ask.received + lease_bound();
      const auto [end, first] = lease_end_.try_emplace(service, granted_end);
      if (!first && !SP_PLANTED_BUG(leader_forgets_renewed_leases))
        end->second = std::max(end->second, granted_end);
    }
    events_.send(ask.node,
                 {MessageType::node_lease_grant, 0, encode(grant, protocol(ask.node)), {}});
  }
  raise_confirmed();
  start_round();
}

bool Leader::may_serve(ServiceId id, uint64_t start_id) const {
  const map::Map& map = consensus_.state().map();
  const auto row = map.services.find(id);
  const auto node = map.nodes.find(id.node);
  if (row == map.services.end() || !row->second.up || row->second.start_id != start_id)
    return false;
  if (node == map.nodes.end() || !node->second.up || is_taken_out(id.node)) return false;
  for (const auto& [key, departing] : departing_) {
    if (departing.node == id.node || departing.service == id) return false;
  }
  for (const Held& held : held_) {
    const auto* down = held.command.get_if<map::ServiceDown>();
    const auto* up = held.command.get_if<map::ServiceUp>();
    if ((down != nullptr && down->service == id) || (up != nullptr && up->service.id == id))
      return false;
  }
  if (!answers_by_itself(map, id)) return true;
  const Service* service = watched(id);
  if (service == nullptr || service->start_id != start_id) return false;
  const auto floor = fence_floor_.find(id);
  const uint64_t least =
      std::max({confirmed_, outage_.floor, floor != fence_floor_.end() ? floor->second : 0});
  return service->report.fenced_index >= least;
}

const Leader::Service* Leader::watched(ServiceId id) const {
  // A service registers with the beacon of its own node, and with no other.
  const auto watch = nodes_.find(id.node);
  if (watch == nodes_.end()) return nullptr;
  const auto found = watch->second.services.find(id);
  return found == watch->second.services.end() ? nullptr : &found->second;
}

// What the process that is up has put in force; another one of the same number does not speak for
// it.
uint64_t Leader::fenced_index(ServiceId id) const {
  const Service* const service = watched(id);
  const auto row = consensus_.state().map().services.find(id);
  const bool same = service != nullptr && row != consensus_.state().map().services.end() &&
                    row->second.start_id == service->start_id;
  return same ? service->report.fenced_index : 0;
}

// Everything that may be serving has put the map up to here in force. Each request for leases comes
// here, so the search begins with the service that has stopped it last: mostly it does so again.
void Leader::raise_confirmed() {
  const map::Map& map = consensus_.state().map();
  if (!in_charge() || map.index <= confirmed_ || confirm_pause_.armed()) return;
  const io::Instant now = host_.clock.now();
  uint64_t least = map.index;
  auto at = lease_end_.lower_bound(awaited_);
  for (size_t left = lease_end_.size(); left > 0; --left, ++at) {
    if (at == lease_end_.end()) at = lease_end_.begin();
    const auto& [id, end] = *at;
    if (end <= now || !answers_by_itself(map, id)) continue;
    if (SP_PLANTED_BUG(leader_confirms_unfenced)) continue;
    least = std::min(least, fenced_index(id));
    if (least > confirmed_) continue;
    awaited_ = id;
    return;
  }
  confirmed_ = least;
  confirm_pause_.arm(confirm_interval_of_lease * std::ssize(lease_end_),
                     [this] { raise_confirmed(); });
  for (const auto& [node, watch] : nodes_) {
    events_.send(node,
                 {MessageType::node_confirmed, 0, encode(wire::NodeConfirmed{confirmed_}), {}});
  }
}

}  // namespace sp::beacon
