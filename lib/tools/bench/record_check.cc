#include "tools/bench/record_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "access/client/servers.h"

namespace sp::bench {

namespace {

constexpr size_t objects_in_flight_max = 4;
constexpr io::Duration ask_again_after = std::chrono::milliseconds(200);

std::vector<DiskId> disks_with(const Record& record, std::initializer_list<DiskResult> results) {
  std::vector<DiskId> disks;
  for (const auto& [id, story] : record.disks) {
    if (std::ranges::count(results, story.result()) != 0) disks.push_back(id);
  }
  return disks;
}

}  // namespace

Status RecordCheck::check_is_of_volume() const {
  const Recording& recording = record_.recording;
  if (recording.cluster != volume_.servers.self().cluster || recording.volume != volume_.id)
    return Error(Code::invalid, "the record is of another volume, or of a deleted one");
  if (volume_.device.size_bytes() < recording.objects * limits::object_bytes)
    return Error(Code::invalid, "the volume has shrunk since it was recorded: record again");
  return {};
}

Task<Status> RecordCheck::run() {
  SP_AWAIT_DONE(hear_disks());
  std::vector<Task<Status>> readers;
  for (size_t i = 0; i < objects_in_flight_max; ++i) readers.push_back(check_objects());
  Status reading;
  for (Task<Status>& reader : readers) {
    co_await reader;
    if (reading.ok()) reading = reader.take();
  }
  // The reads may have repaired blocks.
  SP_AWAIT_DONE(hear_disks());
  if (is_overwritten_) faulty_.clear(), faulty_count_ = 0;
  std::ranges::sort(faulty_, {}, &FaultyWrite::offset);
  co_return verdict(reading);
}

Task<> RecordCheck::hear_disks() {
  const io::Instant end = volume_.host.clock.now() + patience_;
  std::set<DiskId> unheard;
  for (const auto& [id, story] : record_.disks) {
    if (story.result() != DiskResult::offline) unheard.insert(id);
  }
  while (!unheard.empty() && volume_.host.clock.now() < end) {
    std::vector<Task<Result<wire::LogsReply>>> answers;
    for (const ServiceId server : volume_.servers_up()) answers.push_back(volume_.ask_logs(server));
    for (Task<Result<wire::LogsReply>>& answer : answers) {
      co_await answer;
      if (!answer.value().ok()) continue;
      for (const wire::DiskLog& log : answer.value()->disks) {
        if (unheard.erase(log.disk) != 0) record_.disks[log.disk].take(0, log);
      }
    }
    if (!unheard.empty()) SP_AWAIT_DONE(io::delay(volume_.host.reactor, ask_again_after));
  }
  for (const DiskId id : unheard) record_.disks[id].note(DiskResult::offline, "is not in service");
}

Task<Status> RecordCheck::check_objects() {
  while (next_object_ < record_.recording.objects) {
    Task<Status> checking = check_object(static_cast<uint32_t>(next_object_++));
    SP_AWAIT_DONE(io::wait_at_most(volume_.host.reactor, checking, patience_));
    if (checking.is_pending())
      co_return Error(Code::timed_out, "a part of the volume does not answer: see sp-status");
    SP_CO_CHECK(checking.take());
    SP_AWAIT_DONE(io::next_turn(volume_.host.reactor));
  }
  co_return Status();
}

Task<Status> RecordCheck::check_object(uint32_t object) {
  const uint64_t first = uint64_t{object} * limits::object_bytes;
  const uint64_t step = record_.recording.write_bytes;
  // A later recording announces itself in the first object.
  uint64_t size = object == 0 ? step : 0;
  for (uint64_t at = 0; at < limits::object_bytes; at += step) {
    if (pass_at(first + at) != 0) size = at + step;
  }
  if (size == 0) co_return Status();
  std::set<ServiceId> servers;
  for (const DiskId disk : volume_.disks_of(object)) {
    if (const map::Service* server = volume_.member.map().server_of(disk))
      servers.insert(server->id);
  }
  std::vector<Task<>> copies;
  for (const ServiceId server : servers) copies.push_back(verify_copies(server, object));
  for (Task<>& copy : copies) co_await copy;
  SP_AWAIT_VALUE(const Result<Buffer> all, volume_.read(first, size));
  if (!all.ok() && all.error().code() != Code::damaged) co_return all.error();
  for (uint64_t at = 0; at < size; at += step) {
    if (all.ok()) {
      judge(first + at, all, at);
    } else if (pass_at(first + at) != 0) {
      SP_AWAIT_VALUE(const Result<Buffer> one, volume_.read(first + at, step));
      if (!one.ok() && one.error().code() != Code::damaged) co_return one.error();
      judge(first + at, one, 0);
    }
  }
  co_return Status();
}

// A read asks only one copy. A drive may have kept its log, and lost the blocks that it names.
Task<> RecordCheck::verify_copies(ServiceId server, uint32_t object) {
  constexpr int tries_min = 5;
  const io::Clock& clock = volume_.host.clock;
  for (int tries = 0; tries < tries_min || clock.now() < *asks_again_until_; ++tries) {
    SP_AWAIT_VALUE(const Result<wire::LogsReply> reply, volume_.ask_logs(server, object));
    if (reply.ok()) {
      for (const wire::DiskLog& log : reply->disks) {
        if (log.is_damaged) record_.disks[log.disk].take(0, log);
      }
      if (reply->is_verified) co_return;
    } else if (std::ranges::count(volume_.servers_up(), server) == 0) {
      break;
    }
    if (!asks_again_until_) asks_again_until_ = clock.now() + patience_ / 2;
    SP_AWAIT_DONE(io::delay(volume_.host.reactor, ask_again_after));
  }
  for (const DiskId disk : volume_.disks_of(object)) {
    const map::Service* const holder = volume_.member.map().server_of(disk);
    if (holder != nullptr && holder->id == server && record_.disks.contains(disk))
      record_.disks[disk].note(DiskResult::unknown, "could not verify its blocks");
  }
}

uint64_t RecordCheck::pass_at(uint64_t offset) const {
  return record_.recording.pass_of(record_.recording.place_at(offset), record_.counts);
}

void RecordCheck::judge(uint64_t offset, const Result<Buffer>& content, size_t at) {
  const WriteState state =
      content.ok() ? judge_write(record_.recording, offset, pass_at(offset),
                                 content->bytes().subspan(at, record_.recording.write_bytes))
                   : WriteState::unreadable;
  is_overwritten_ |= state == WriteState::foreign;
  if (state != WriteState::intact && ++faulty_count_ <= listed_writes_max)
    faulty_.push_back({offset, state});
}

Status RecordCheck::verdict(const Status& reading) const {
  const auto guilty = disks_with(record_, {DiskResult::lost, DiskResult::damaged});
  const auto offline = disks_with(record_, {DiskResult::offline});
  const auto unknown = disks_with(record_, {DiskResult::unknown});
  std::string text;
  if (faulty_count_ > 0)
    text = fmt::format("{} acknowledged writes are not intact\n", faulty_count_);
  if (!reading.ok()) text += reading.error().message() + "\n";
  if (!guilty.empty())
    return Error(Code::damaged,
                 fmt::format("{}these disks, or their journals, have lost confirmed writes: {}. "
                             "Turn off their write cache or replace them, and test again",
                             text, fmt::join(guilty, ", ")));
  if (is_overwritten_)
    return Error(Code::refused,
                 "another program or a later recording has written to the volume, so its writes "
                 "cannot be checked: record again");
  if (faulty_count_ > 0 && offline.empty() && unknown.empty())
    text += "no disk has lost a part of its log: was the volume discarded or reverted?";
  if (faulty_count_ > 0) return Error(Code::damaged, text);
  if (!offline.empty())
    return Error(Code::transient,
                 fmt::format("{}these disks are not in service: {}. See sp-status, and check again "
                             "when they are up",
                             text, fmt::join(offline, ", ")));
  if (!reading.ok()) return reading;
  if (!unknown.empty())
    return Error(Code::failed, fmt::format("these disks cannot be judged: {}. See the logs of "
                                           "their servers, and check again. If that "
                                           "does not help, record again",
                                           fmt::join(unknown, ", ")));
  return {};
}

}  // namespace sp::bench
