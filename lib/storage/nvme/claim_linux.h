// Whether a drive of the kernel may be taken. Nothing here writes to it. Blocks; any thread.
#pragma once
#include <span>

#include "platform/base/ids.h"
#include "platform/io/linux/file_lock.h"
#include "storage/nvme/kernel_drive_linux.h"

namespace sp::nvme {

struct Claim {
  std::vector<io::OwnedFd> held;  // while these are open nobody can mount or use any of the drive
  std::vector<Extent> extents;
};

// The error says why not: the drive is not alone behind an IOMMU.
Status check_isolation(const Roots& roots, const KernelDrive& drive);

// `active`: the namespaces that the controller itself lists, followed by zeros. The error names one
// that the kernel does not show: it is still being scanned, or is no block device. What such a
// namespace holds cannot be checked.
Status check_all_shown(const KernelDrive& drive, std::span<const uint32_t> active);

// The error says why not: something of it is in use, is no disk of this cluster, or has sectors
// with metadata.
Result<Claim> claim(const KernelDrive& drive, ClusterId cluster);

}  // namespace sp::nvme
