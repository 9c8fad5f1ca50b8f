// The messages with which the two ends of a connection manage its paths. They belong to the path
// that carries them: they are not counted, and never sent again. See sp-protocol(7).
#pragma once
#include <cstdint>
#include <vector>

#include "cluster/wire/message.h"

namespace sp::wire {

constexpr uint32_t paths_max = 32;  // of one connection, including those that are being replaced
constexpr uint32_t probe_padding_bytes = 18'000;  // two packets of the largest usual MTU

constexpr bool is_of_path(MessageType type) {
  return type >= MessageType::path_join && type <= MessageType::path_taken;
}

// The first message of the dialling end on each path.
struct PathJoin {
  uint64_t connection = 0;  // Handshake::connection_number of the first path
  uint32_t path = 0;        // counts the paths of the connection from 1
  uint8_t network = 0;
  std::vector<uint32_t> open;  // the paths that the dialling end has not closed
};

// The dialling end moves to this path. The accepting end follows, and sends its own PathMove.
struct PathMove {
  uint64_t moves = 0;  // of the connection, including this one
  uint64_t next = 0;   // the number of the next message on this path
};

// The state of the sender, in a question and in its answer.
struct PathProgress {
  int64_t asked_ns = 0;  // by the clock of the end that asks; the answer repeats it
  uint64_t moves = 0;
  uint64_t sent = 0;      // messages that it has given to a socket
  uint64_t taken = 0;     // messages that it has received
  uint64_t bytes_in = 0;  // that it has received over the path in use
  uint32_t segments = 0;  // io::SegmentCounts of the path that carries this message
  uint32_t resent = 0;
  uint32_t damages = 0;            // how often bytes have arrived changed
  uint32_t damaged_path = 0;       // where that happened last
  std::vector<std::byte> padding;  // makes a question a probe; the answer has as much
};

}  // namespace sp::wire
