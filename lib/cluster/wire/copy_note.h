// The message between two iSCSI services with which one has the other copy blocks
// (access/target/remote_copies.h). Their beacons pass it on, at most once, and may lose it. A plain
// value. Its body is in wire/member_messages.cc.
#pragma once
#include <string>

#include "platform/base/ids.h"

namespace sp::wire {

constexpr uint32_t copy_step_bytes_max = 2 << 20, copy_nexus_bytes_max = 512;

struct CopyStep {
  VolumeId from = 0, to = 0;
  uint64_t from_offset = 0, to_offset = 0;
  uint32_t size = 0;
  std::string nexus;  // of the host, for reservations
};

enum class CopyPhase : uint8_t {
  // To the owner of the destination.
  prepare = 1,
  commit = 2,
  cancel = 3,
  // From that owner.
  prepared = 4,
  done = 5,
  unreachable = 6,  // a volume cannot be used there at present
  failed = 7,
};

struct CopyNote {
  ClientId sender = 0, receiver = 0;
  uint64_t id = 0;  // of the step, chosen by the service that asks
  CopyPhase phase = CopyPhase::prepare;
  CopyStep step{};  // only with `prepare`
};

}  // namespace sp::wire
