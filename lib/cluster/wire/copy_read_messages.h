// Messages of reads that a copy answers in place of the primary (storage/serve/copy_reads.h). Plain
// values. Their bodies are in wire/data_messages.cc.
#pragma once
#include <cstdint>
#include <vector>

#include "cluster/wire/data_messages.h"

namespace sp::wire {

// For all sets of the volume that the server leads.
struct AskPermits {
  VolumeId volume = 0;
  AttachmentId attachment;
  uint64_t first_operation = 0;  // the client may have given up writes with lower numbers
};

struct Permit {
  SetId set;
  uint32_t epoch = 0;
};

constexpr uint32_t permits_max = 4096;  // of one reply

struct PermitsReply {
  uint64_t map_index = 0;  // under which the permits were given
  std::vector<Permit> permits;
};

// The reply is a ReadReply. Its status stale_epoch says that the permit is no longer valid.
struct CopyRead {
  ReadRequest read;
  DiskId disk = 0;
  uint64_t permit_index = 0;  // PermitsReply::map_index
};

}  // namespace sp::wire
