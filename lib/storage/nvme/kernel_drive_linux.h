// An NVMe drive as the kernel shows it while it drives it. Nothing here changes anything.
// Thread rule: any thread.
#pragma once
#include <filesystem>
#include <string>
#include <vector>

#include "storage/nvme/ledger.h"
#include "storage/nvme/name.h"

namespace sp::nvme {

// Other folders are for tests.
struct Roots {
  std::filesystem::path sys = "/sys", dev = "/dev";
};

struct BlockDevice {
  Extent extent;
  std::string path;  // "/dev/nvme0n1p2"
};

struct KernelDrive {
  struct Namespace {
    BlockDevice whole;
    std::vector<BlockDevice> partitions;
  };
  std::string address;       // "0000:3b:00.0"
  uint32_t controllers = 0;  // with this serial number
  bool has_twin = false;     // another of them has block devices of its own
  bool live = false;
  std::vector<Namespace> namespaces;
};

// Code::not_found.
Result<KernelDrive> find_kernel_drive(const Roots& roots, const std::string& serial);
// Code::not_found; Code::invalid when the name could mean several.
Result<std::string> block_device_of(const Roots& roots, const Name& name);

// The first line of a file, without blanks around it; empty when it cannot be read.
std::string line_of(const std::filesystem::path& file);
// The last part of the target of a symbolic link; empty when there is none.
std::string link_of(const std::filesystem::path& link);
// Sorted; none when the folder cannot be read.
std::vector<std::string> names_in(const std::filesystem::path& folder);

}  // namespace sp::nvme
