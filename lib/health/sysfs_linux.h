// The drives of this host as sysfs shows them. Nothing here sends a command to a drive. `sysfs` is
// the root of that tree: "/sys", but for tests.
#pragma once
#include <filesystem>
#include <string>
#include <vector>

#include "health/drive.h"

namespace sp::health {

// The first line of a file, as plain text; empty when it cannot be read.
std::string sysfs_text(const std::filesystem::path& file);
Figure sysfs_number(const std::filesystem::path& file);  // absent unless it is 0 or more
std::vector<std::string> sysfs_names(const std::filesystem::path& folder);  // sorted

// The NVMe, SATA and SAS drives in this host, and any other block device that holds one of `disks`.
// A disk may be a device, a partition, a file, or lie on a RAID or a logical volume. Namespaces of
// one controller, and paths to one drive, are one drive.
std::vector<Place> find_drives(const std::filesystem::path& sysfs,
                               const std::vector<NamedDisk>& disks);

Figure numa_node_of(const std::filesystem::path& sysfs, const std::string& pci);

}  // namespace sp::health
