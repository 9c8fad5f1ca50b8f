#include "tools/bench/recorder.h"

#include <fmt/format.h>

#include <algorithm>

#include "access/client/servers.h"

namespace sp::bench {

namespace {

constexpr io::Duration note_interval = std::chrono::milliseconds(200);
constexpr io::Duration silent_after = std::chrono::seconds(1);
constexpr io::Duration last_wait_max = 2 * silent_after;

uint64_t whole_ms(io::Duration duration) {
  return static_cast<uint64_t>(duration / std::chrono::milliseconds(1));
}

}  // namespace

Recorder::Recorder(RecordVolume& volume, const RecorderOptions& options, Append append)
    : volume_(volume), options_(options), append_(std::move(append)), began_(now()) {
  recording_ = {volume.servers.self().cluster,
                volume.id,
                volume.generation,
                volume.host.random.number() | 1,
                volume.device.size_bytes() / limits::object_bytes,
                options.write_bytes,
                options.depth};
}

// The recording begins on zeros. So a check can tell lost writes from those of another program.
Task<Status> Recorder::prepare() {
  SP_CO_CHECK(recording_.check());
  for (const ServiceId server : volume_.servers_up()) {
    const io::Instant asked = now();
    SP_AWAIT(const wire::LogsReply reply, volume_.ask_logs(server));
    for (const wire::DiskLog& log : reply.disks) take(log, asked);
  }
  SP_AWAIT(const bool has_content, volume_.has_content());
  if (!has_content) co_return Status();
  if (!options_.may_destroy)
    co_return Error(Code::refused,
                    "the volume has data, which --record would destroy: use a new volume, or give "
                    "--yes");
  // The check of an earlier record must never take the discarded blocks for lost ones.
  Buffer first = Buffer::allocate(limits::block_bytes);
  stamp(recording_, 0, 0, first.mutable_bytes());
  SP_AWAIT_CHECK(volume_.write(0, std::move(first)));
  SP_AWAIT_RETURN(volume_.discard(limits::block_bytes,
                                  recording_.objects * limits::object_bytes - limits::block_bytes));
}

Task<Status> Recorder::run() {
  io::Reactor& reactor = volume_.host.reactor;
  Task<Status> preparing = prepare();
  while (preparing.is_pending() && !is_stopping_ && now() - began_ < options_.patience)
    SP_AWAIT_DONE(io::wait_at_most(reactor, preparing, note_interval));
  if (is_stopping_) co_return Error(Code::interrupted, "stopped before the first write");
  if (preparing.is_pending())
    co_return Error(Code::timed_out, "the volume does not answer: see sp-status");
  SP_CO_CHECK(preparing.take());
  SP_CO_CHECK(append_(head_line(recording_)));
  counts_.resize(recording_.depth);
  for (auto& [id, disk] : disks_) note(disk, false);
  for (uint64_t stream = 0; stream < recording_.depth; ++stream) {
    streams_.add(write_stream(stream), [this, stream](Status status) {
      open_since_.erase(stream);
      if (!status.ok() && outcome_.ok()) outcome_ = std::move(status), stop();
    });
  }
  const io::Instant first_write = now();
  std::optional<io::Instant> stopped;
  while (!stopped || (!is_at_rest(*stopped) && now() - *stopped < last_wait_max)) {
    has_given_up_ |= present_wait() >= options_.patience;
    if (has_given_up_ || streams_.size() == 0) stop();
    if (options_.time && now() - first_write >= *options_.time) stop();
    if (is_stopping_ && !stopped) stopped = now();
    for (const ServiceId server : volume_.servers_up()) servers_[server].has_failed = false;
    ask_servers();
    SP_AWAIT_DONE(io::delay(reactor, note_interval));
    if (Status flushed = flush(); !flushed.ok()) {
      stop();
      co_return flushed;
    }
  }
  SP_CO_CHECK(append_(end_line(recording_, whole_ms(std::max(longest_wait_, present_wait())))));
  co_return outcome_;
}

Task<Status> Recorder::write_stream(uint64_t stream) {
  const uint64_t places = recording_.places_of(stream);
  while (!is_stopping_ && (options_.operations_max == 0 || issued_ < options_.operations_max)) {
    const uint64_t count = counts_[stream];
    ++issued_;
    open_since_[stream] = now();
    SP_AWAIT_CHECK(write_place(stream + count % places * recording_.depth, count / places + 1));
    longest_wait_ = std::max(longest_wait_, now() - open_since_[stream]);
    ++counts_[stream], ++acknowledged_;
    ask_servers();
  }
  co_return Status();
}

Task<Status> Recorder::write_place(uint64_t place, uint64_t pass) {
  const uint64_t offset = recording_.offset_of(place);
  if (pass > 1) {
    SP_AWAIT(const Buffer found, volume_.read(offset, recording_.write_bytes));
    const WriteState state = judge_write(recording_, offset, pass - 1, found.bytes());
    if (state != WriteState::intact)
      co_return Error(state == WriteState::foreign ? Code::refused : Code::damaged,
                      fmt::format("the write at offset {} is {}", offset, name_of(state)));
  }
  Buffer data = Buffer::allocate(recording_.write_bytes);
  stamp(recording_, offset, pass, data.mutable_bytes());
  SP_AWAIT_RETURN(volume_.write(offset, std::move(data)));
}

void Recorder::ask_servers() {
  for (auto& [id, server] : servers_) {
    if (!server.is_asked && !server.has_failed) questions_.add(ask(id));
  }
}

// A question follows each acknowledgement, so the record is one round trip behind the drives.
Task<> Recorder::ask(ServiceId server) {
  Server& state = servers_[server];
  state.is_asked = true;
  for (uint64_t covered = UINT64_MAX; covered != acknowledged_ && !state.has_failed;) {
    covered = acknowledged_;
    const io::Instant asked = now();
    SP_AWAIT_VALUE(const Result<wire::LogsReply> reply, volume_.ask_logs(server));
    state.has_failed = !reply.ok();
    if (!reply.ok()) break;
    for (const wire::DiskLog& log : reply->disks) take(log, asked);
  }
  state.is_asked = false;
}

void Recorder::take(const wire::DiskLog& log, io::Instant asked) {
  const auto [found, is_new] = disks_.try_emplace(log.disk);
  Disk& disk = found->second;
  const bool has_restarted = !is_new && log.opening != disk.log.opening;
  // A late answer of the server that had the disk before would look like a loss.
  if (has_restarted && asked < disk.answered) return;
  if (has_restarted) note(disk, true);
  if (is_new || has_restarted || log.durable_to != disk.log.durable_to)
    disk.changed = now(), disk.is_noted = false;
  if (disk.is_silent) disk.is_noted = disk.is_silent = false;
  disk.log = log;
  disk.answered = now();
}

void Recorder::note(Disk& disk, bool is_silent) {
  if (!std::exchange(disk.is_noted, true))
    lines_ += log_line(recording_, ms_at(disk.changed), disk.log);
  if (is_silent && !std::exchange(disk.is_silent, true))
    lines_ += silence_line(recording_, ms_at(disk.answered), disk.log.disk);
}

Status Recorder::flush() {
  if (std::exchange(acknowledged_noted_, acknowledged_) != acknowledged_)
    lines_ += counts_line(recording_, counts_);
  for (auto& [id, disk] : disks_) note(disk, now() - disk.answered >= silent_after);
  return lines_.empty() ? Status() : append_(std::exchange(lines_, {}));
}

bool Recorder::is_at_rest(io::Instant since) const {
  return streams_.size() == 0 && std::ranges::all_of(disks_, [&](const auto& entry) {
           return entry.second.is_silent || entry.second.answered >= since;
         });
}

io::Duration Recorder::present_wait() const {
  const io::Instant present = now();
  io::Duration wait{};
  for (const auto& [stream, since] : open_since_) wait = std::max(wait, present - since);
  return wait;
}

uint64_t Recorder::ms_at(io::Instant instant) const { return whole_ms(instant - began_); }

}  // namespace sp::bench
