#include "consensus/beacon/leader.h"

namespace sp::beacon {

using wire::MessageType;

namespace {

constexpr size_t reports_piece_bytes = 512u << 10;

}  // namespace

io::Duration lease_bound() {
  const auto length = static_cast<double>(io::Duration(limits::lease_length).count());
  return io::Duration(static_cast<int64_t>(length * (1 + 2 * limits::clock_drift_max)) + 1);
}

Leader::Leader(io::Host& host, Consensus& consensus, Peers& peers, Options options, Events events)
    : host_(host),
      consensus_(consensus),
      peers_(peers),
      options_(std::move(options)),
      events_(std::move(events)),
      round_timer_(host.reactor) {}

bool Leader::in_charge() const {
  return leading() && consensus_.raft().role() == raft::Role::leader &&
         consensus_.raft().established() &&
         consensus_.processed() >= consensus_.raft().commit_index() &&
         host_.clock.now().ns >= consensus_.raft().leases_before_end_ns();
}

void Leader::begin() {
  end();
  term_ = consensus_.raft().term();
  began_ = host_.clock.now();
  // Everybody gets a full time to be heard from here on, but for the last leader: it speaks all the
  // time, and its silence brought us here.
  for (const auto& [id, node] : consensus_.state().map().nodes)
    nodes_[id].heard = id == leader_before_ ? leader_before_heard_ : host_.clock.now();
  nodes_[options_.self].heard = host_.clock.now();
  const bool is_heir = consensus_.raft().leases_before_end_ns() > host_.clock.now().ns;
  handed_over_by_ = is_heir ? leader_before_ : NodeId{0};
  host_.log.info("leading", {{"term", term_}});
}

void Leader::end() {
  if (leading()) host_.log.info("no longer leading", {{"term", term_}});
  term_ = 0;
  charged_ = false;
  era_ = 0;
  outage_ = {};
  links_ = {};
  healthy_since_.reset();
  nodes_.clear();
  hosts_.clear();
  lease_end_.clear();
  fence_floor_.clear();
  confirmed_ = 0;
  asking_.clear();
  in_round_.clear();
  round_tag_ = round_index_ = 0;
  round_timer_.cancel();
  confirm_pause_.cancel();
  taken_.clear();
  proposed_.clear();
  departing_.clear();
  leaving_.reset();
  held_.clear();
  holders_.clear();
  dropped_.clear();
  cuts_.clear();
  groups_.clear();
  own_floors_.clear();
  merges_.reset();
  layers_.reset();
  members_changed_ = put_nodes_at_ = handed_over_ = {INT64_MIN};
  leave_index_ = 0;
  clock_.end_of_leading();
}

void Leader::settled() {
  const bool leads = consensus_.raft().role() == raft::Role::leader;
  if (leads && term_ != consensus_.raft().term()) begin();
  if (!leads && leading()) end();
  if (!leads && consensus_.raft().leader() != 0 && consensus_.raft().leader() != leader_before_) {
    leader_before_ = consensus_.raft().leader();
    leader_before_heard_ = host_.clock.now();
  }
  if (!leading()) return;
  if (!charged_ && in_charge()) {
    charged_ = true;
    // What an earlier leader has confirmed lies in what it had committed, so in this: no server
    // that is behind it may serve.
    confirmed_ = sets_floor_ = cut_floor_ = consensus_.state().map().index;
    learn_holders();
  }
  if (charged_ && !has_era()) begin_era();
  finish_round();
  if (!held_.empty()) retry_held();
}

void Leader::tick() {
  tend_seat();
  if (!leading()) return tell_of_low_level();
  settled();
  if (!charged_) return survey_early();
  raise_confirmed();
  close_cuts();
  splice_layers();
  keep_time();
  watch_links();
  if (!leading()) return;
  watch_nodes();
  keep_nodes();
  keep_members();
  try_logs();
}

void Leader::heard(NodeId node) {
  if (leading()) nodes_[node].heard = host_.clock.now();
  if (node == leader_before_) leader_before_heard_ = host_.clock.now();
}

void Leader::answered(const raft::Answer& answer) {
  if (answer.tag == round_tag_ && round_tag_ != 0) {
    if (answer.outcome == raft::Answer::Outcome::confirmed) {
      round_index_ = std::max<raft::Index>(answer.index, 1);
    } else {
      round_tag_ = 0;
      in_round_.clear();  // the nodes ask again
    }
    return;
  }
  const auto it = proposed_.find(answer.tag);
  if (it == proposed_.end()) return;
  const auto [from, forward] = std::move(it->second);
  proposed_.erase(it);
  if (answer.outcome != raft::Answer::Outcome::refused) return;
  const CommandKey key{forward.origin, forward.origin_start, forward.number};
  taken_.erase(key);
  departing_.erase(key);
  if (leaving_ == key) leaving_.reset();
  refuse(from, forward, answer.error->code(), answer.error->message());
}

void Leader::applied(const raft::LogEntry& entry, const Envelope* envelope,
                     const state::Applied* applied) {
  if (!leading() || envelope == nullptr) return;
  if (leaving_ == CommandKey{envelope->origin, envelope->origin_start, envelope->number})
    leaving_.reset();
  if (const auto it = departing_.find({envelope->origin, envelope->origin_start, envelope->number});
      it != departing_.end()) {
    // What is down has no lease any more: it was waited for, or the process is gone.
    const map::Map& map = consensus_.state().map();
    std::erase_if(lease_end_, [&](const auto& lease) {
      const auto row = map.services.find(lease.first);
      return (it->second.node == lease.first.node || it->second.service == lease.first) &&
             (row == map.services.end() || !row->second.up);
    });
    departing_.erase(it);
  }
  if (!charged_) return;
  note_holders(entry.index, applied->changes);
  note_cut_floor(entry.index, applied->changes);
}

void Leader::reports_query(NodeId from, uint64_t request) {
  wire::NodeReportsReply reply;
  if (!charged_) {
    reply.code = Code::unreachable;
    reply.text = "this beacon does not lead (any more); ask again";
    events_.send(from,
                 {MessageType::node_reports_reply, request, encode(reply, protocol(from)), {}});
    return;
  }
  reply.ok = true;
  reply.last = false;
  size_t bytes = 0;
  const auto flush = [&] {
    events_.send(from,
                 {MessageType::node_reports_reply, request, encode(reply, protocol(from)), {}});
    reply.reports.clear();
    bytes = 0;
  };
  const auto add = [&](wire::ServiceReport report) {
    // As it is sent: a report by itself is encoded without its news.
    const size_t size =
        encode(wire::NodeReportsReply{.reports = {report}}, wire::protocol_newest).size();
    if (bytes != 0 && bytes + size > reports_piece_bytes) flush();
    reply.reports.push_back(std::move(report));
    bytes += size;
  };
  const io::Instant now = host_.clock.now();
  const auto add_service = [&](ServiceId id, const Service& service) {
    const auto age_ms =
        std::chrono::duration_cast<std::chrono::milliseconds>(now - service.reported).count();
    wire::ServiceReport report{id, service.report, static_cast<uint64_t>(age_ms)};
    acquit_disks(id.node, report.report);
    add(std::move(report));
  };
  for (const auto& [node, watch] : nodes_) {
    if (now - watch.heard < limits::node_silent_after) add(report_of_node(node, watch));
    for (const auto& [id, service] : watch.services) add_service(id, service);
  }
  std::erase_if(hosts_, [now](const auto& host) {
    return now - host.second.reported > limits::host_silent_after;
  });
  for (const auto& [id, service] : hosts_) add_service(map::service_of_host(id), service);
  reply.last = true;
  flush();
}

}  // namespace sp::beacon
