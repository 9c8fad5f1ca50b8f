// The question that spares a large discard one request for each object: which of these objects hold
// nothing? Plain values. Their bodies are in wire/data_messages.cc.
#pragma once
#include <cstdint>
#include <vector>

#include "cluster/wire/data_messages.h"

namespace sp::wire {

constexpr uint32_t absent_objects_max = 1024;  // of one question

// For any sets of the volume that the server leads.
struct AskAbsent {
  VolumeId volume = 0;
  AttachmentId attachment;
  VolumeId place = 0;                  // as of a WriteRequest
  uint64_t oldest_open_operation = 0;  // likewise
  std::vector<uint32_t> objects;
};

struct AbsentReply {
  // The objects of the question that hold something, or of which the server is not sure. A discard
  // of any other one would change nothing.
  std::vector<uint32_t> others;
};

}  // namespace sp::wire
