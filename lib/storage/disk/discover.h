// Discover: the block devices of this machine, for `sp-disk-init --list`. Outside the seam of io:
// it reads sysfs and the devices themselves, and only commands use it; sp-serve hands on what it
// says. Partitions are listed by themselves; loop and RAM devices only when they have a size.
#pragma once
#include <string>
#include <vector>

#include "platform/base/result.h"
#include "storage/disk/probe.h"

namespace sp::disk {

struct Hardware {
  std::string model, serial;  // empty where the device tells none
  bool rotational = false;
};

struct Device : Hardware {
  std::string path;  // "/dev/nvme0n1"
  uint64_t size_bytes = 0;
  bool read_only = false;
  std::string used_by;  // "mounted at /", "held by dm-0", "partitioned"; empty when nobody in this
                        // kernel uses it
  std::vector<Holding> holds;
  std::string problem;  // why it could not be looked at, e.g. permission; empty otherwise
};

// In order of path. Code::io when sysfs cannot be read.
Result<std::vector<Device>> discover_devices();

// Of a block device or partition; of a file only whether the device below it is rotational.
Hardware hardware_of(const std::string& path);

// The same from the folder of a device or partition in sysfs (/sys/class/block/NAME).
Hardware hardware_in(const std::string& directory);

// Who uses this device or file now, as far as the kernel tells; empty when nobody.
std::string device_user(const std::string& path);

}  // namespace sp::disk
