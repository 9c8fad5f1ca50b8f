// How a server uses its seats, and what it counts of them. Plain values.
#pragma once
#include <functional>

#include "platform/base/bytes.h"
#include "platform/io/clock.h"

namespace sp::io {
class PollingReactor;
}

namespace sp::nvme {

struct SeatOptions {
  // The memory that drives reach without a copy. Its beginning stays, it only grows, and it
  // outlives the disks. May be empty.
  std::function<MutableBytes()> arena;
  // With it, batches that come less than its spin() apart go to the queue without interrupts.
  io::PollingReactor* pollers = nullptr;
  io::Duration patience = std::chrono::seconds(10);  // with a command, before asking for a reset
};

struct SeatCounts {
  uint64_t commands = 0;
  uint64_t polled = 0;
  uint64_t repeated = 0;  // after a reset
  uint64_t copied_bytes = 0;
};

}  // namespace sp::nvme
