// TimedDisk: gives a disk in memory the timing of a drive, for benchmarks. A command reaches the
// disk below only when its time has come, so a killed process loses what the drive had not written.
//
// The hard disk turns 7200 times a minute, transfers 200 MB/s, and has no write cache. A seek takes
// 1 to 13 ms. Of 32 queued commands it takes the one that it reaches first. The flash works on all
// commands at once. Each takes 50 us, and they share 2 GB/s.
#pragma once
#include <memory>

#include "platform/io/clock.h"
#include "platform/io/disk.h"
#include "platform/io/reactor.h"

namespace sp::io {

enum class DriveModel : uint8_t { hard_disk, flash };

// The reactor and the clock outlive the disk.
std::unique_ptr<Disk> with_timing(std::unique_ptr<Disk> disk, DriveModel model, Reactor& reactor,
                                  const Clock& clock);

}  // namespace sp::io
