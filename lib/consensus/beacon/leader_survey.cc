// Surveys: when some service misses another one or hears it late, all nodes with servers or votes
// try to connect to each other. With good links there is none.
#include <algorithm>

#include "consensus/beacon/leader.h"

namespace sp::beacon {

using map::mask_of;

namespace {

using namespace std::chrono_literals;

// A survey takes 750 ms if some tries fail. A row may then need a few retransmissions.
constexpr auto survey_time_max = 2s;
constexpr auto urgent_survey_interval = 100ms;
constexpr io::Duration survey_interval_min = 1s;
constexpr auto survey_interval_for_each_node = 50ms;
constexpr auto slow_round_from = 100ms;
constexpr auto heard_lately = 300ms;
constexpr auto complaint_counts_for = 1s;

// The peers to which some way loses packets or flaps, and none is good.
map::NodeMask lossy_peers(const wire::NetworkNews& news) {
  map::NodeMask lossy = 0, good = 0;
  for (const wire::WayNews& way : news.ways) {
    if (way.state == wire::WayState::good) good |= mask_of(way.peer);
    if (way.state == wire::WayState::loss || way.state == wire::WayState::flaps)
      lossy |= mask_of(way.peer);
  }
  return lossy & ~good;
}

// The load of either beacon counts here, so only a survey can tell whether the link is slow.
map::NodeMask late_peers(const wire::NetworkNews& news) {
  map::NodeMask late = 0, prompt = 0;
  for (const wire::WayNews& way : news.ways) {
    if (way.round_trip_us != 0)
      (way.round_trip_us >= slow_link_from_us ? late : prompt) |= mask_of(way.peer);
  }
  return late & ~prompt;
}

}  // namespace

map::NodeMask Leader::heard_nodes(io::Duration within) const {
  const io::Instant now = host_.clock.now();
  map::NodeMask heard = mask_of(options_.self);
  for (const auto& [node, watch] : nodes_)
    if (now - watch.heard <= within) heard |= mask_of(node);
  return heard;
}

map::NodeMask Leader::voters() const {
  map::NodeMask mask = 0;
  for (const raft::Member& member : consensus_.raft().config().members)
    if (member.voter) mask |= mask_of(member.node);
  return mask;
}

// The servers that run on nodes that are heard, whether or not they are up.
std::vector<map::Service> Leader::running_servers() const {
  const map::Map& map = consensus_.state().map();
  std::vector<map::Service> servers;
  for (const NodeId node : map::nodes_of(heard_nodes())) {
    const auto watch = nodes_.find(node);
    if (watch == nodes_.end()) continue;
    for (const auto& [id, service] : watch->second.services) {
      if (id.kind != ServiceKind::server) continue;
      const auto row = map.services.find(id);
      const auto asked = links_.newcomers.find(id);
      if (row != map.services.end() && row->second.start_id == service.start_id)
        servers.push_back(row->second);
      else if (asked != links_.newcomers.end() && asked->second.start_id == service.start_id)
        servers.push_back(asked->second);
    }
  }
  return servers;
}

bool Leader::is_serving(ServiceId server) const {
  const auto& services = consensus_.state().map().services;
  const auto row = services.find(server);
  return row != services.end() && row->second.up && watched(server) != nullptr &&
         (heard_nodes() & mask_of(server.node)) != 0;
}

void Leader::note_report(const wire::Report& report) {
  const io::Instant now = host_.clock.now();
  if (std::ranges::any_of(report.unreachable, [this](ServiceId id) { return is_serving(id); }))
    links_.complained = now;
  if (!report.news.slow.disks.empty()) links_.suspected = now;
  for (const auto& [volume, age_ms] : report.requests_waiting)
    links_.longest_wait = std::max<io::Duration>(
        links_.longest_wait, std::chrono::milliseconds(std::min<uint64_t>(age_ms, UINT32_MAX)));
}

// True: the command waits for a survey with the servers of `nodes`, which has begun at most `slack`
// before the command came.
bool Leader::awaits_survey(const Held& held, map::NodeMask nodes, io::Duration slack) {
  const io::Instant now = host_.clock.now();
  if (links_.known_since + slack >= held.since && (nodes & ~links_.watch.nodes()) == 0)
    return false;
  links_.complained = links_.awaited = now;
  if (!links_.survey && now - links_.begun >= urgent_survey_interval) begin_survey();
  return true;
}

// Early signs are a slow round, and beacons that miss each other, lose packets or answer late.
bool Leader::suspects_links() const {
  const io::Instant now = host_.clock.now();
  if (round_tag_ != 0 && round_index_ == 0 && now - round_started_ > slow_round_from) return true;
  map::NodeMask storage = 0;
  for (const auto& [node, watch] : nodes_) {
    const auto first = watch.services.lower_bound({ServiceKind::server, node, 0});
    if (first != watch.services.end() && first->first.kind == ServiceKind::server)
      storage |= mask_of(node);
  }
  storage &= heard_nodes(heard_lately);
  return std::ranges::any_of(map::nodes_of(storage), [&](NodeId node) {
    const NodeWatch& watch = nodes_.at(node);
    return (storage & ~watch.hears & ~mask_of(node)) != 0 || lossy_peers(watch.networks) != 0 ||
           (storage & late_peers(watch.networks)) != 0;
  });
}

// An heir waits for the leases of the last leader, which takes as long as a survey. It needs the
// reports of all servers first, or it would judge a part of them.
void Leader::survey_early() {
  const auto is_unreported = [this](const auto& row) {
    return row.first.kind == ServiceKind::server && row.second.up && watched(row.first) == nullptr;
  };
  if (has_link_rules() && std::ranges::none_of(consensus_.state().map().services, is_unreported))
    tend_survey();
}

void Leader::tend_survey() {
  const io::Instant now = host_.clock.now();
  if (suspects_links()) links_.suspected = now;
  if (links_.survey) return finish_survey();
  const io::Duration pause = now - links_.begun;
  const bool is_due =
      pause >= std::max<io::Duration>(survey_interval_min,
                                      survey_interval_for_each_node * std::ssize(nodes_));
  const bool is_wanted = links_.watch.wants_survey() || links_.apart != 0 ||
                         std::max(links_.complained, links_.suspected) > links_.begun;
  if ((is_due && is_wanted) || (links_.awaited > links_.begun && pause >= urgent_survey_interval))
    begin_survey();
}

void Leader::begin_survey() {
  const map::Map& map = consensus_.state().map();
  links_.begun = host_.clock.now();
  Survey& survey = links_.survey.emplace(Survey());
  wire::LinkSurvey message{survey.number = ++last_tag_, {}};
  survey.asked = voters() & heard_nodes();
  for (const NodeId node : map::nodes_of(survey.asked)) {
    if (const auto row = map.nodes.find(node); row != map.nodes.end())
      message.targets.push_back({{ServiceKind::beacon, node, 1}, row->second.address});
  }
  for (const map::Service& server : running_servers()) {
    survey.asked |= mask_of(server.id.node);
    survey.start_ids[server.id] = server.start_id;
    message.targets.push_back({server.id, server.address});
  }
  for (const NodeId node : map::nodes_of(survey.asked)) {
    if (protocol(node) >= wire::protocol_of(wire::MessageType::node_survey))
      events_.send(node, {wire::MessageType::node_survey, 0, encode(message), {}});
    else
      survey.rows[node] = {};
  }
}

void Leader::survey_row(NodeId from, wire::LinkRow row) {
  if (!links_.survey || links_.survey->number != row.number ||
      (links_.survey->asked & mask_of(from)) == 0)
    return;
  links_.survey->rows[from] = std::move(row.results);
  finish_survey();
}

// A node that has fallen silent, or a server that has ended, fails for no fault of a link.
void Leader::finish_survey() {
  if (!charged_) return;
  const io::Instant now = host_.clock.now();
  const map::NodeMask alive = links_.survey->asked & heard_nodes();
  const auto has_answered = [this](NodeId node) { return links_.survey->rows.contains(node); };
  if (now - links_.begun < survey_time_max &&
      !std::ranges::all_of(map::nodes_of(alive), has_answered))
    return;
  const Survey survey = *std::exchange(links_.survey, std::nullopt);
  std::set<ServiceId> servers;
  map::NodeMask storage = 0, measuring = 0;
  for (const auto& [id, start_id] : survey.start_ids) {
    const Service* const service = watched(id);
    if (service == nullptr || service->start_id != start_id || (alive & mask_of(id.node)) == 0)
      continue;
    servers.insert(id);
    storage |= mask_of(id.node);
  }
  LinkResults to_servers, to_beacons;
  for (const auto& [node, results] : survey.rows) {
    if ((alive & mask_of(node)) == 0 || results.empty()) continue;
    measuring |= mask_of(node);
    for (const wire::LinkResult& result : results) {
      const bool is_beacon = result.service.kind == ServiceKind::beacon;
      // Beside two servers, only a voter without one shows how quick a link can be.
      if (is_beacon ? (storage & mask_of(result.service.node)) == 0
                    : servers.contains(result.service))
        to_servers.add(node, result);
      if (is_beacon) to_beacons.add(node, result);
    }
  }
  for (const auto& [node, watch] : nodes_) {
    if (mask_of(node) == 0) continue;
    for (const NodeId peer : map::nodes_of(lossy_peers(watch.networks)))
      to_servers.doubt(node, peer);
  }
  links_.known_since = links_.begun;
  links_.watch.take(std::move(to_servers), storage,
                    links_.complained + complaint_counts_for >= links_.begun, now);
  follow_links();
  judge_own_links(to_beacons, voters() & alive, measuring);
  retry_held();
}

}  // namespace sp::beacon
