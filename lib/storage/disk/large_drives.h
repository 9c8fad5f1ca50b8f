// Large drives. Slot numbers have 32 bits, so a disk holds 16 TiB of data at most. Above 8 TiB a
// server cannot keep blocks in a row as runs, and needs more memory. A larger drive is therefore
// split into several disks. Pure.
#pragma once
#include <vector>

#include "storage/disk/superblock.h"

namespace sp::disk {

constexpr uint64_t disk_bytes_advised = uint64_t{8} << 40;
constexpr uint32_t parts_max = 128;  // the entries of a usual GPT

// So many parts keep each within disk_bytes_advised.
inline uint64_t parts_advised(uint64_t device_bytes) {
  return (device_bytes + disk_bytes_advised - 1) / disk_bytes_advised;
}

// plan_layout() refuses a device with more room than slot numbers reach, with Code::refused. This
// plans it all the same, and leaves the rest unused.
Result<Layout> plan_layout_with_rest(uint64_t device_bytes,
                                     uint16_t minor = Versions().disk_minor_newest);

struct Part {
  uint64_t offset = 0;
  uint64_t size_bytes = 0;
  bool operator==(const Part&) const = default;
};

// Equal parts of whole MiB, with a MiB at each end of the drive for the partition table.
// Code::invalid when they would be too small for a disk.
Result<std::vector<Part>> plan_parts(uint64_t device_bytes, uint32_t count);

}  // namespace sp::disk
