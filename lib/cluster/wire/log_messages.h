// The question with which sp-bench tests drives: how far is the log of each disk durable, and where
// did it end when the disk was opened? Plain values. Their bodies are in wire/data_messages.cc.
#pragma once
#include <cstdint>
#include <vector>

#include "cluster/wire/data_messages.h"

namespace sp::wire {

struct AskLogs {
  // If not 0, each disk of the server first verifies what it has of this object.
  VolumeId volume = 0;
  AttachmentId attachment;
  uint32_t object = 0;
};

// The positions and the counts are those of store::LogMarks.
struct DiskLog {
  DiskId disk = 0;
  uint64_t uuid = 0;
  uint64_t opening = 0;  // tells this opening of the disk from all others
  uint32_t session = 0;
  uint64_t opened_at = 0, durable_to = 0;
  uint64_t rounds = 0, round_ns = 0, round_bytes = 0;
  uint64_t blocks_repaired = 0;  // as in DiskNews
  bool is_damaged = false;       // a block of the object failed verification
};

struct LogsReply {
  bool is_verified = false;  // the object of the question
  std::vector<DiskLog> disks;
};

}  // namespace sp::wire
