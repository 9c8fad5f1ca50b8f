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
  // With a command, before asking for a reset, if the service names no time. Also the most while
  // the disk is being closed, because that blocks the server.
  io::Duration patience = std::chrono::seconds(10);
};

struct SeatCounts {
  uint64_t commands = 0;
  uint64_t polled = 0;
  uint64_t repeated = 0;  // after a reset
  uint64_t copied_bytes = 0;
  uint64_t retried = 0;  // after an error
};

}  // namespace sp::nvme
