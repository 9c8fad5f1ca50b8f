// CountedDisk: a Disk that counts what is asked of it, and with a clock also how long that takes:
// for statistics, and for whoever judges the device. It costs one indirect call. On request it
// keeps reads back while the drive has enough of them (io/read_window.h); that time is not counted.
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
  uint64_t work = 0;  // one for each that has ended, and one for each 128 KiB of it
  uint64_t in_flight = 0;
  Instant oldest;   // when the oldest of those in flight was asked for, held reads included
  Instant moved;    // when it became the oldest, so a queue alone does not make this old
  Duration busy{};  // with any of them in flight, up to busy_counted
  Instant busy_counted;
  std::array<uint32_t, 128> ended{};  // [i]: by how long they took, see time_of

  // Set by the user of the disk: reads from this offset on keep to the window. It needs a clock.
  uint64_t windowed_from = UINT64_MAX;

  // The shortest time that is counted at this place; four places for each doubling.
  static Duration time_of(size_t place);
  static size_t place_of(Duration time);
};

// `counts` is shared, since whoever shows it does not own the disk. The clock outlives the disk.
std::unique_ptr<Disk> count(std::unique_ptr<Disk> disk, std::shared_ptr<DiskCounts> counts,
                            const Clock* clock = nullptr);

}  // namespace sp::io
