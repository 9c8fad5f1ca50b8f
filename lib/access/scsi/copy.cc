// EXTENDED COPY (LID1) and RECEIVE COPY RESULTS (SPC-4 6.4, 6.18): from block to block, among the
// exports of the group that the host may use. Other services may serve both ends.
// Whatever is refused, hosts copy themselves.
#include "access/scsi/server.h"

namespace sp::scsi {

using target::Outcome;
using target::sector_bytes;
using target::Verdict;

namespace {

constexpr size_t copy_header_bytes = 16, copy_target_bytes = 32, copy_segment_bytes = 28;
constexpr size_t copy_targets_max = 8, copy_segments_max = 8, copy_list_bytes_max = 1024;
constexpr uint32_t segment_size_max = 16 << 20, copies_max = 32;
constexpr uint8_t by_designator = 0xe4, block_to_block = 0x02;
// After 15 s a host may have given up this path, and have written the same blocks by another one.
constexpr auto copy_time_max = std::chrono::seconds(10);

// Null: the host knows of no such export.
const target::Exported* export_named(const Server& server, Octets descriptor) {
  constexpr uint8_t binary = 1, naa_of_unit = 3;
  const target::Group* const group = server.group();
  if (group == nullptr || (descriptor[4] & 0x0f) != binary ||
      (descriptor[5] & 0x3f) != naa_of_unit || descriptor[7] != 16)
    return nullptr;
  for (const auto& [number, exported] : group->exports)
    if (std::ranges::equal(designator_of(exported.uuid), descriptor.subspan(8, 16)))
      return server.find_export(exported.volume);
  return nullptr;
}

std::optional<Sense> check_targets(Octets targets) {
  if (targets.size() > copy_targets_max * copy_target_bytes) return sense::too_many_targets;
  for (; !targets.empty(); targets = targets.subspan(copy_target_bytes)) {
    if (targets[0] != by_designator) return sense::unknown_target_type;
    if (targets.size() < copy_target_bytes) return sense::list_length;
    const bool is_disk = (targets[1] & 0x3f) == 0;
    if (!is_disk || field(targets, 29, 3) != sector_bytes) return sense::invalid_parameter;
  }
  return std::nullopt;
}

std::optional<Sense> check_segments(Octets segments) {
  for (size_t count = 1; !segments.empty(); ++count) {
    if (count > copy_segments_max) return sense::too_many_segments;
    if (segments[0] != block_to_block) return sense::unknown_segment_type;
    if (segments.size() < copy_segment_bytes) return sense::list_length;
    if (field(segments, 2, 2) != copy_segment_bytes - 4 ||
        field(segments, 10, 2) * sector_bytes > segment_size_max)
      return sense::invalid_parameter;
    segments = segments.subspan(copy_segment_bytes);
  }
  return std::nullopt;
}

std::optional<Sense> add_segment(Server& server, Octets targets, Octets segment, Copy& copy) {
  const uint64_t count = field(segment, 10, 2);
  std::array<const target::Exported*, 2> ends{};
  std::array<uint64_t, 2> offsets{};
  for (size_t i = 0; i < 2; ++i) {
    const size_t at = field(segment, 4 + 2 * i, 2) * copy_target_bytes;
    if (at >= targets.size()) return sense::no_such_copy_target;
    ends[i] = export_named(server, targets.subspan(at, copy_target_bytes));
    if (ends[i] == nullptr) return sense::copy_target_unreachable;
    const uint64_t first = field(segment, 12 + 8 * i, 8),
                   blocks = ends[i]->size_bytes / sector_bytes;
    if (first > blocks || count > blocks - first) return sense::copy_aborted;
    offsets[i] = first * sector_bytes;
  }
  const target::Exported &from = *ends[0], &to = *ends[1];
  if (!from.device && !server.view().read_elsewhere) return sense::copy_target_unreachable;
  if (to.read_only) return sense::write_protected;
  if (const auto why = server.write_protection(); why && to.volume == server.nexus().volume)
    return why;
  copy.segments.push_back({from.volume, to.volume, offsets[0], offsets[1], count * sector_bytes});
  return std::nullopt;
}

bool overwrites_its_source(const Copy& copy) {
  return std::ranges::any_of(copy.segments, [&copy](const Copy::Segment& written) {
    return std::ranges::any_of(copy.segments, [&written](const Copy::Segment& read) {
      return read.from == written.to && read.from_offset < written.to_offset + written.size &&
             written.to_offset < read.from_offset + read.size;
    });
  });
}

// Nothing is copied unless the whole list is right.
std::optional<Sense> parse_copy(Server& server, Octets list, Copy& copy) {
  if (list.size() < copy_header_bytes) return sense::list_length;
  const uint64_t target_bytes = field(list, 2, 2), segment_bytes = field(list, 8, 4);
  if (field(list, 12, 4) != 0) return sense::inline_data;
  if (target_bytes + segment_bytes > std::min(copy_list_bytes_max, list.size() - copy_header_bytes))
    return sense::list_length;
  const Octets targets = list.subspan(copy_header_bytes, target_bytes);
  const Octets segments = list.subspan(copy_header_bytes + target_bytes, segment_bytes);
  if (const auto why = check_targets(targets)) return why;
  if (const auto why = check_segments(segments)) return why;
  for (size_t at = 0; at < segments.size(); at += copy_segment_bytes)
    if (const auto why = add_segment(server, targets, segments.subspan(at), copy)) return why;
  // A host cannot repeat such a copy, and one lost message would end it halfway.
  const auto is_remote = [&server](const Copy::Segment& segment) {
    return !server.find_export(segment.to)->device;
  };
  if (overwrites_its_source(copy) && std::ranges::any_of(copy.segments, is_remote))
    return sense::copy_target_unreachable;
  const bool holds_results = (list[1] >> 3 & 3) == 0;
  if (holds_results) copy.list = list[0];
  return std::nullopt;
}

// What another volume says is no news of this unit, or of the way to it.
void copy_failed(Server& server, Job& job, Outcome& outcome) {
  job.copy->other.reset();
  if (job.copy->at == server.nexus().volume || outcome.verdict == Verdict::aborted)
    return Server::answer_verdict(server, job, outcome);
  const bool gone = outcome.verdict == Verdict::away || outcome.verdict == Verdict::busy;
  server.fail(job, gone ? sense::copy_target_unreachable : sense::copy_target_failed);
}

// Null: it is not served here, or not to this host.
target::Access* access_to(Server& server, Copy& copy, VolumeId volume) {
  copy.at = volume;
  copy.other.reset();
  if (volume == server.nexus().volume) return &server.access();
  const target::Exported* const exported = server.find_export(volume);
  if (exported == nullptr || !exported->device) return nullptr;
  copy.other = std::make_unique<target::Access>(exported->device, server.nexus().text);
  return copy.other.get();
}

void copy_next(Server& server, Job& job);

void step_written(Server& server, Job& job, Outcome&) {
  job.copy->segment_bytes += job.size;
  job.copy->progress.bytes += static_cast<uint32_t>(job.size);
  copy_next(server, job);
}

// A host repeats a copy that has failed, so one that has changed its own source must go on.
bool is_given_up(const Server& server, const Copy& copy) {
  return server.now() - copy.began > copy_time_max &&
         (copy.progress.bytes == 0 || !overwrites_its_source(copy));
}

// What is thin stays thin.
void step_read(Server& server, Job& job, Outcome& outcome) {
  Copy& copy = *job.copy;
  const Copy::Segment& segment = copy.segments[copy.progress.segments];
  target::Access* const to = access_to(server, copy, segment.to);
  if (to == nullptr || server.find_export(segment.from) == nullptr || is_given_up(server, copy))
    return server.fail(job, sense::copy_target_unreachable);
  const uint64_t offset = segment.to_offset + job.offset;
  auto written = server.then(job, step_written, copy_failed);
  const auto ticket = only_zeros(octets_of(outcome.data))
                          ? to->zero(offset, job.size, std::move(written))
                          : to->write(offset, std::move(outcome.data), std::move(written));
  if (!copy.other) job.tickets.push_back(ticket);
}

void commit_remote_step(Server& server, Job& job, Outcome& report) {
  // Under RESERVE(6) the owner answers so.
  if (!report.ok() && report.verdict != Verdict::conflict) return copy_failed(server, job, report);
  Copy& copy = *job.copy;
  const Copy::Segment& segment = copy.segments[copy.progress.segments];
  if (server.find_export(segment.from) == nullptr || server.find_export(segment.to) == nullptr ||
      is_given_up(server, copy))
    return server.fail(job, sense::copy_target_unreachable);
  copy.at = segment.to;
  copy.remote->commit(server.then(job, step_written, copy_failed));
}

// The command may have waited in a socket while the host went on at another owner of this unit.
// Only the owner gets a report.
void remote_step_prepared(Server& server, Job& job, Outcome&) {
  job.copy->at = server.nexus().volume;
  job.tickets.push_back(
      server.access().report(server.then(job, commit_remote_step, commit_remote_step)));
}

void prepare_remote_step(Server& server, Job& job, ClientId owner) {
  Copy& copy = *job.copy;
  const Copy::Segment& segment = copy.segments[copy.progress.segments];
  if (owner == 0 || !server.view().copy_elsewhere)
    return server.fail(job, sense::copy_target_unreachable);
  copy.at = segment.to;
  copy.other.reset();
  copy.remote = server.view().copy_elsewhere(
      owner,
      {segment.from, segment.to, segment.from_offset + job.offset, segment.to_offset + job.offset,
       static_cast<uint32_t>(job.size), server.nexus().text},
      server.then(job, remote_step_prepared, copy_failed));
}

// One step after the other: a segment may read what the one before has written.
void copy_next(Server& server, Job& job) {
  Copy& copy = *job.copy;
  Copy::Progress& progress = copy.progress;
  for (; progress.segments < copy.segments.size(); ++progress.segments, copy.segment_bytes = 0)
    if (copy.segment_bytes < copy.segments[progress.segments].size) break;
  const bool done = progress.segments == copy.segments.size();
  if (done) progress.state = Copy::Progress::State::done;
  if (copy.list) server.copies[*copy.list] = progress;
  if (done) return server.answer(job);

  const Copy::Segment& segment = copy.segments[progress.segments];
  const uint64_t rest = segment.size - copy.segment_bytes;
  const auto size = static_cast<uint32_t>(std::min<uint64_t>(rest, wire::copy_step_bytes_max));
  // From the end, where it would write over what it has yet to read.
  const bool backwards = segment.from == segment.to && segment.from_offset < segment.to_offset;
  job.offset = backwards ? rest - size : copy.segment_bytes;
  job.size = size;
  if (const target::Exported* const to = server.find_export(segment.to); to && !to->device)
    return prepare_remote_step(server, job, to->owner);
  const uint64_t offset = segment.from_offset + job.offset;
  if (target::Access* const from = access_to(server, copy, segment.from)) {
    const auto ticket = from->read(offset, size, server.then(job, step_read, copy_failed));
    if (!copy.other) job.tickets.push_back(ticket);
  } else if (server.find_export(segment.from) != nullptr && server.view().read_elsewhere) {
    server.view().read_elsewhere(segment.from, server.nexus().text, offset, size,
                                 server.then_if_alive(job, step_read, copy_failed));
  } else {
    server.fail(job, sense::copy_target_unreachable);
  }
}

}  // namespace

void extended_copy(Server& server, Job& job) {
  if (field(job.cdb(), 10, 4) == 0) return server.answer(job);
  if (job.data.size() != job.reply.wanted_bytes) return server.fail(job, sense::list_length);
  auto copy = std::make_unique<Copy>();
  if (const auto why = parse_copy(server, octets_of(job.data), *copy))
    return server.fail(job, *why);
  if (server.copies_running() >= copies_max) {
    job.reply.status = task_set_full;
    return server.answer(job);
  }
  copy->began = server.now();
  job.copy = std::move(copy);
  copy_next(server, job);
}

// The result of a copy that is over is told once.
void copy_status(Server& server, Job& job) {
  const auto found = server.copies.find(job.cdb()[2]);
  if (found == server.copies.end()) return server.fail(job, sense::invalid_field(2));
  const Copy::Progress progress = found->second;
  const uint64_t allocated = field(job.cdb(), 10, 4);
  Page page(12);
  page.count_rest(0, 4).set(4, 1, static_cast<uint8_t>(progress.state));
  page.set(5, 2, progress.segments).set(8, 4, progress.bytes);
  if (progress.state != Copy::Progress::State::running && allocated >= page.size())
    server.copies.erase(found);
  server.answer(job, page, allocated);
}

void copy_parameters(Server& server, Job& job) {
  Page page(44);
  page.set(4, 1, 1);  // SNLID
  page.set(8, 2, copy_targets_max).set(10, 2, copy_segments_max);
  page.set(12, 4, copy_list_bytes_max).set(16, 4, segment_size_max);
  page.set(34, 2, copies_max).set(36, 1, copies_max).set(37, 1, 9);  // in blocks of 2^9 bytes
  page.add(1, block_to_block).add(1, by_designator).count_rest(43, 1);
  server.answer(job, page.count_rest(0, 4), field(job.cdb(), 10, 4));
}

}  // namespace sp::scsi
