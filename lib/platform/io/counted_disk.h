// CountedDisk: a Disk that counts what is asked of it, and with a clock also how long that takes:
// for statistics, and for whoever judges the device. Passes everything on; costs one indirect call.
#pragma once
#include <array>
#include <cstdint>
#include <memory>

#include "platform/io/clock.h"
#include "platform/io/disk.h"

namespace sp::io {

struct DiskCounts {
  uint64_t reads = 0, bytes_read = 0;
  uint64_t writes = 0, bytes_written = 0;
  uint64_t flushes = 0, discards = 0;

  // Of reads, writes and flushes, with a clock only.
  uint64_t errors = 0;
  uint64_t in_flight = 0;
  Instant oldest;                     // when the oldest of those in flight began
  Duration busy{};                    // with any of them in flight
  std::array<uint32_t, 128> ended{};  // [i]: by how long they took, see time_of

  // The shortest time that is counted at this place; four places for each doubling.
  static Duration time_of(size_t place);
  static size_t place_of(Duration time);
};

// `counts` is shared, since whoever shows it does not own the disk. The clock outlives the disk.
std::unique_ptr<Disk> count(std::unique_ptr<Disk> disk, std::shared_ptr<DiskCounts> counts,
                            const Clock* clock = nullptr);

}  // namespace sp::io
