#include "cluster/wire/member_messages.h"

#include "cluster/wire/copy_note.h"
#include "cluster/wire/member_fields.h"

namespace sp::wire {

namespace {

constexpr uint32_t reports_per_piece_max = 4096;

template <class T>
void cut(std::vector<T>& list, size_t count_max) {
  if (list.size() > count_max) list.resize(count_max);
}

}  // namespace

SP_FIELDS(map::Service) {
  c(m.id), c(m.up), c(m.start_id), c.text(m.address, address_max),
      c.text(m.version, limits::name_bytes_max), c(m.started_ms);
}

SP_FIELDS(map::Disk) {
  c(m.id), c(m.server), c(m.up), c.text(m.failure, reply_text_max), c(m.uuid), c(m.capacity_bytes);
  c.text(m.device, reply_text_max), c.text(m.model, limits::name_bytes_max),
      c.text(m.serial, limits::name_bytes_max);
  c.text(m.description, reply_text_max), c(m.solid_state);
}

SP_FIELDS(MapPart) { c.text(m.volume, limits::name_bytes_max); }

SP_BODY(Register) {
  c(m.service), c.list(m.disks, report_disks_max), c(m.with_buckets), c.since(2, m.feature_level);
  c.since(10, m.part);
}

SP_BODY(RegisterRefused) { c.text(m.text, reply_text_max); }

SP_FIELDS(CopyStep) {
  c(m.from), c(m.to), c(m.from_offset), c(m.to_offset), c(m.size);
  c.text(m.nexus, copy_nexus_bytes_max);
}

SP_BODY(CopyNote) {
  c(m.sender), c(m.receiver), c(m.id);
  c.ranged(m.phase, 1, static_cast<uint64_t>(CopyPhase::failed)), c(m.step);
}

SP_BODY(MapPiece) {
  c(m.from_index), c(m.index), c(m.offset), c(m.total), c.list(m.bytes, map_piece_bytes);
}

SP_BODY(LeaseRequest) {
  c(m.sent_ns), c(m.map_index), c(m.report), c.since(3, m.report.settled_index);
  c.since(5, m.report.merged), c.since(9, m.report.news);
}

SP_BODY(LeaseGrant) { c(m.sent_ns), c(m.length_ns), c(m.confirmed_index), c.since(9, m.time); }

SP_BODY(Confirmed) { c(m.index); }

SP_BODY(CommandRequest) { c.list(m.command, limits::raft_command_bytes_max); }

SP_BODY(CommandReply) {
  c(m.ok), c.ranged(m.code, 0, static_cast<uint64_t>(Code::interrupted));
  c(m.index), c.text(m.text, reply_text_max);
}

SP_BODY(ReportsReply) {
  c(m.ok), c.ranged(m.code, 0, static_cast<uint64_t>(Code::interrupted));
  c.text(m.text, reply_text_max), c(m.last), c.list(m.reports, reports_per_piece_max);
}

void trim(Report& report) {
  cut(report.unreachable, report_unreachable_max);
  cut(report.disks, report_disks_max);
  cut(report.tasks, report_tasks_max);
  cut(report.sets, report_sets_max);
  cut(report.merged.layers, report_merged_max);
  cut(report.news.strangers, report_strangers_max);
  cut(report.news.disks, report_disks_max);
  for (DiskNews& disk : report.news.disks)
    for (std::string* text : {&disk.verdict.fault, &disk.verdict.why_kept})
      if (text->size() > report_text_max) text->resize(report_text_max);
  cut(report.news.slow.disks, report_disks_max);
  cut(report.news.lost, report_lost_max);
  cut(report.requests_waiting, report_waiting_max);
  cut(report.news.drives.all, report_drives_max);
  for (DriveNews& drive : report.news.drives.all) cut(drive.disks, report_disks_max);
  report.news.reactor.why_epoll = report.news.reactor.why_epoll.substr(0, report_text_max);
  CodingNews& coding = report.news.coding;
  cut(coding.groups, report_codings_max);
  if (coding.columns.size() > report_columns_max) {
    std::ranges::stable_sort(coding.columns, std::greater(), [](const ColumnNews& column) {
      return column.stripes_lost > 0 || column.stripes_wrong > 0;
    });
  }
  cut(coding.columns, report_columns_max);
  for (CodedNews& group : coding.groups) group.trouble = group.trouble.substr(0, report_text_max);
  for (ColumnNews& column : coding.columns)
    column.waits_for = column.waits_for.substr(0, report_text_max);
  TargetNews& target = report.news.target;
  cut(target.sessions, report_sessions_max);
  cut(target.serving, limits::attachments_per_client_max);
  cut(target.troubles, report_troubles_max);
  for (TargetSession& session : target.sessions)
    for (std::string* text : {&session.host, &session.peer, &session.portal, &session.refused_last})
      if (text->size() > report_name_max) text->resize(report_name_max);
  for (TargetTrouble& trouble : target.troubles)
    if (trouble.text.size() > reply_text_max) trouble.text.resize(reply_text_max);
  for (SetReport& set : report.sets) {
    if (set.waits_for.size() > report_text_max) set.waits_for.resize(report_text_max);
  }
  for (Stranger& stranger : report.news.strangers) {
    if (stranger.device.size() > report_text_max) stranger.device.resize(report_text_max);
    if (stranger.why.size() > reply_text_max) stranger.why.resize(reply_text_max);
  }
}

SP_ENCODE_DECODE(Report)

}  // namespace sp::wire
