// RecordVolume: what the recorder and the check need of an attached volume, as tasks. An operation
// owns its memory, so its task may be cancelled. It borrows all that it refers to. Thread rule: the
// host's reactor.
#pragma once
#include <vector>

#include "access/client/volume.h"
#include "cluster/wire/log_messages.h"
#include "platform/base/task.h"

namespace sp::bench {

struct RecordVolume {
  io::Host& host;
  client::Volume& device;
  member::Member& member;
  client::Servers& servers;
  VolumeId id = 0;
  uint32_t generation = 0;  // of the attachment

  Task<Result<Buffer>> read(uint64_t offset, uint64_t size_bytes);
  Task<Status> write(uint64_t offset, Buffer data);
  Task<Status> discard(uint64_t offset, uint64_t size_bytes);
  Task<Result<bool>> has_content();

  std::vector<ServiceId> servers_up() const;
  std::vector<DiskId> disks_of(uint32_t object) const;  // that have it or get it, ascending
  // With `object`, the disks of the server verify that object first.
  Task<Result<wire::LogsReply>> ask_logs(ServiceId server, std::optional<uint32_t> object = {});
};

}  // namespace sp::bench
