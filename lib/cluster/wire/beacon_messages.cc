#include "cluster/wire/beacon_messages.h"

#include "cluster/wire/member_fields.h"

namespace sp::wire {

namespace {

constexpr uint32_t services_per_node_max = 64;
constexpr uint32_t reports_per_piece_max = 4096;
constexpr uint32_t survey_targets_max = limits::nodes_max * (limits::servers_per_node_max + 1);

}  // namespace

SP_FIELDS(GroupLogs) { c.list(m.ids, limits::nodes_max); }
SP_BODY(BeaconHello) {
  c(m.log_id), c.since(2, m.removed_index), c.since(8, m.group);
  c.since(9, m.incarnation);
}

SP_BODY(ForwardCommand) {
  c(m.origin), c(m.origin_start), c(m.number), c(m.term), c(m.gone);
  c.list(m.command, limits::raft_command_bytes_max);
}

SP_BODY(ForwardReply) {
  c(m.number), c(m.term), c.ranged(m.code, 0, static_cast<uint64_t>(Code::interrupted));
  c.text(m.text, reply_text_max);
}

SP_FIELDS(NodeService) {
  c(m.service), c(m.start_id), c(m.wants_lease), c(m.report), c.since(3, m.report.settled_index);
  c.since(5, m.report.merged), c.since(9, m.report.news);
}

SP_FIELDS(NodeNews) {
  c(m.wall_ms), c.list(m.doubles, report_doubles_max), c.since(10, m.networks);
  c.since(11, m.state_dir), c.since(12, m.start_problem), c.since(13, m.hears);
}

SP_BODY(NodeLeaseRequest) {
  c(m.sent_ns), c(m.start_id), c(m.applied_index),
      c.list(m.services, services_per_node_max + host_reports_max);
  c.since(2, m.feature_level), c.since(9, m.news);
}

SP_BODY(NodeLeaseGrant) {
  c(m.sent_ns), c(m.length_ns), c(m.confirmed_index), c.list(m.granted, services_per_node_max);
  c.since(9, m.time);
}

SP_BODY(NodeConfirmed) { c(m.index); }

SP_FIELDS(LinkTarget) { c(m.service), c.text(m.address, address_max); }
SP_BODY(LinkSurvey) { c(m.number), c.list(m.targets, survey_targets_max); }

SP_FIELDS(LinkResult) { c(m.service), c(m.tries), c(m.failures), c(m.quickest_us); }
SP_BODY(LinkRow) { c(m.number), c.list(m.results, survey_targets_max); }

SP_BODY(NodeReportsReply) {
  c(m.ok), c.ranged(m.code, 0, static_cast<uint64_t>(Code::interrupted));
  c.text(m.text, reply_text_max), c(m.last), c.list(m.reports, reports_per_piece_max);
}

}  // namespace sp::wire
