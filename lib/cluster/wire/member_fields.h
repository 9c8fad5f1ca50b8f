// The field lists that messages of services and messages of beacons share. For the .cc files of
// this module.
#pragma once
#include "cluster/wire/codec.h"
#include "cluster/wire/member_messages.h"

namespace sp::wire {

constexpr uint32_t reply_text_max = 2048;

SP_FIELDS(DiskReport) {
  c(m.disk), c(m.blocks_total), c(m.blocks_used), c(m.objects_total), c(m.objects_used),
      c(m.memory_bytes);
}

SP_FIELDS(TaskReport) {
  c(m.disk), c(m.objects_all), c(m.objects_completed), c(m.objects_in_flight), c(m.bytes_moved);
}

SP_FIELDS(SetReport) { c(m.set), c(m.writes_waiting), c.text(m.waits_for, report_text_max); }

using WaitingRequest = std::pair<VolumeId, uint64_t>;
SP_FIELDS(WaitingRequest) { c(m.first), c(m.second); }

SP_FIELDS(MergedReport) { c(m.index), c.list(m.layers, report_merged_max); }

SP_FIELDS(Report) {
  c(m.fenced_index);
  c.list(m.unreachable, report_unreachable_max), c.list(m.disks, report_disks_max),
      c.list(m.tasks, report_tasks_max);
  c.list(m.sets, report_sets_max), c.list(m.requests_waiting, report_waiting_max);
}

SP_FIELDS(Stranger) {
  c.ranged(m.kind, 1, static_cast<uint64_t>(StrangerKind::unknown));
  c(m.disk), c(m.uuid), c.text(m.device, report_text_max), c.text(m.why, reply_text_max);
}

SP_FIELDS(JournalNews) {
  c.text(m.path, report_text_max), c(m.bytes), c(m.bytes_used), c.text(m.problem, reply_text_max);
}

SP_FIELDS(DiskVerdict) { c.text(m.fault, report_text_max), c.text(m.why_kept, report_text_max); }

SP_FIELDS(DiskNews) {
  c(m.disk), c(m.latency_us), c(m.errors), c(m.blocks_repaired), c(m.blocks_lost);
  c(m.state_index), c(m.scrub_begun_ms), c(m.scrub_ended_ms), c(m.scrub_bytes),
      c(m.scrub_bytes_all), c(m.scrub_bytes_per_second);
  c.since(11, m.runs_per_mib), c.since(11, m.is_packing);
  c.since(12, m.journal);
  c.since(13, m.verdict);
}

SP_FIELDS(LostRange) { c(m.layer), c(m.offset), c(m.length); }

SP_FIELDS(TargetSession) {
  c.text(m.host, report_name_max), c.text(m.peer, report_name_max);
  c.text(m.portal, report_name_max), c(m.volume), c(m.number), c(m.connections), c(m.open);
  c(m.begun_ms), c(m.reads), c(m.writes), c(m.bytes_read), c(m.bytes_written), c(m.aborts);
  c(m.refused), c.text(m.refused_last, report_name_max);
}

SP_FIELDS(TargetTrouble) { c.text(m.text, reply_text_max); }

SP_FIELDS(TargetNews) {
  c(m.session_count), c.list(m.sessions, report_sessions_max);
  c.list(m.serving, limits::attachments_per_client_max), c.list(m.troubles, report_troubles_max);
}

SP_FIELDS(CodedNews) {
  c(m.group), c(m.sets), c(m.blocks_plain), c(m.blocks_warm), c(m.blocks_coded);
  c(m.blocks_wasted), c(m.blocks_noted), c.text(m.trouble, report_text_max);
}

SP_FIELDS(ColumnNews) {
  c(m.disk), c(m.group), c(m.blocks), c(m.stripes_all), c(m.stripes_made), c(m.bytes_made);
  c(m.stripes_lost), c(m.stripes_wrong), c.text(m.waits_for, report_text_max);
}

SP_FIELDS(CodingNews) {
  c.list(m.groups, report_codings_max), c.list(m.columns, report_columns_max);
}

SP_FIELDS(DriveNews) {
  c.text(m.serial, drive_serial_max), c.list(m.disks, report_disks_max);
  c.ranged(m.way, 0, static_cast<uint64_t>(DriveWay::direct));
  c(m.is_known), c(m.wear_percent), c(m.celsius);
  c.text(m.worn, report_text_max), c.text(m.failing, report_text_max);
  c.text(m.hot, report_text_max), c.text(m.why_kernel, report_text_max);
}

SP_FIELDS(DrivesNews) { c.list(m.all, report_drives_max); }

SP_FIELDS(OpenRequest) {
  constexpr uint32_t peers_max = 32;
  c.ranged(m.kind, 0, static_cast<uint64_t>(RequestKind::device));
  c(m.client), c(m.volume), c(m.offset), c(m.size), c(m.age_us), c(m.disk);
  c.list(m.peers, peers_max), c.text(m.waits_for, report_text_max);
}

SP_FIELDS(RequestNews) { c(m.is_told), c(m.count), c.list(m.oldest, report_requests_max); }

SP_FIELDS(ReactorNews) { c.text(m.why_epoll, report_text_max); }

SP_FIELDS(SickDisks) { c.list(m.disks, report_disks_max); }

SP_FIELDS(ServerNews) {
  c.list(m.strangers, report_strangers_max), c.list(m.disks, report_disks_max),
      c.list(m.lost, report_lost_max);
  c(m.target), c(m.coding), c.since(10, m.drives), c.since(10, m.requests), c.since(11, m.reactor);
  c.since(11, m.slow);
}

constexpr uint32_t address_max = 300;

SP_FIELDS(Double) { c(m.service), c.text(m.taken, address_max), c.text(m.refused, address_max); }

SP_FIELDS(WayNews) {
  c(m.peer), c.ranged(m.network, 0, limits::networks_max - 1);
  c.ranged(m.state, 0, static_cast<uint64_t>(WayState::twice));
  c(m.for_ms), c(m.round_trip_us), c(m.resent);
}

SP_FIELDS(RoomName) { c.text(m.text, limits::name_bytes_max); }

SP_FIELDS(NetworkNews) {
  c.text(m.address, address_max), c.text(m.other_addresses, address_max), c(m.reloads);
  c.text(m.trouble, reply_text_max), c.list(m.ways, limits::nodes_max * limits::networks_max);
  c.since(13, m.room);
}

SP_FIELDS(BadLink) {
  c(m.from), c(m.to), c.ranged(m.fault, 1, static_cast<uint64_t>(LinkFault::beacons));
  c(m.heard_by), c(m.trial_left_ms);
}

SP_FIELDS(LinkNews) {
  c.list(m.bad, limits::nodes_max * limits::nodes_max), c.list(m.apart, limits::nodes_max);
}

SP_FIELDS(FileSystemSpace) { c(m.free_bytes), c(m.total_bytes); }

SP_FIELDS(StartProblem) { c.text(m.text, reply_text_max); }

SP_FIELDS(NodeReport) {
  c(m.clock_ahead_ms), c(m.dates_wait_ms), c.list(m.doubles, report_doubles_max);
  c.since(10, m.networks), c.since(11, m.is_stuck);
  c.since(11, m.state_dir), c.since(11, m.flapping), c.since(12, m.start_problem);
  c.since(13, m.links);
}

SP_FIELDS(ServiceReport) {
  c(m.service), c(m.report), c(m.age_ms), c.since(9, m.node), c.since(9, m.report.news);
}

SP_FIELDS(ClusterTime) { c(m.due_ms), c(m.now_ms); }

}  // namespace sp::wire
