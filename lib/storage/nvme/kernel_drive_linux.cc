#include "storage/nvme/kernel_drive_linux.h"

#include <algorithm>
#include <cstdlib>
#include <fstream>

namespace sp::nvme {

namespace fs = std::filesystem;

namespace {

constexpr uint64_t sysfs_sector_bytes = 512;

uint64_t number_in(const fs::path& file) {
  return std::strtoull(line_of(file).c_str(), nullptr, 10);
}

// With native multipath the controller has the hidden path nvmeXcYnZ of the device nvmeXnZ.
std::string device_of_path(std::string name) {
  if (const size_t at = name.find('c'); at != std::string::npos)
    name.erase(at, name.find('n', at) - at);
  return name;
}

KernelDrive::Namespace namespace_at(const Roots& roots, const std::string& device, uint32_t space) {
  const fs::path folder = roots.sys / "block" / device;
  KernelDrive::Namespace found;
  found.whole = {{space, 0, 0, number_in(folder / "size") * sysfs_sector_bytes},
                 roots.dev / device};
  for (const std::string& name : names_in(folder)) {
    if (!name.starts_with(device + "p")) continue;
    const Extent extent{space, static_cast<uint32_t>(number_in(folder / name / "partition")),
                        number_in(folder / name / "start") * sysfs_sector_bytes,
                        number_in(folder / name / "size") * sysfs_sector_bytes};
    found.partitions.push_back({extent, roots.dev / name});
  }
  return found;
}

// The two ports of one drive have the same block devices, with native multipath.
bool has_other_devices(const Roots& roots, const fs::path& controller, const KernelDrive& drive) {
  return std::ranges::any_of(names_in(controller), [&](const std::string& name) {
    const std::string path = roots.dev / device_of_path(name);
    return name.starts_with("nvme") &&
           std::ranges::none_of(drive.namespaces,
                                [&](const auto& space) { return space.whole.path == path; });
  });
}

}  // namespace

std::string line_of(const fs::path& file) {
  std::string line;
  std::ifstream stream(file);
  std::getline(stream, line);
  return std::string(unpadded(line));
}

std::string link_of(const fs::path& link) {
  std::error_code ignored;
  return fs::read_symlink(link, ignored).filename();
}

std::vector<std::string> names_in(const fs::path& folder) {
  std::vector<std::string> names;
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error))
    names.push_back(at->path().filename());
  std::sort(names.begin(), names.end());
  return names;
}

Result<KernelDrive> find_kernel_drive(const Roots& roots, const std::string& serial) {
  KernelDrive drive;
  for (const std::string& controller : names_in(roots.sys / "class/nvme")) {
    const fs::path folder = roots.sys / "class/nvme" / controller;
    if (line_of(folder / "serial") != serial || line_of(folder / "transport") != "pcie") continue;
    if (++drive.controllers > 1) {
      drive.has_twin = drive.has_twin || has_other_devices(roots, folder, drive);
      continue;
    }
    drive.address = line_of(folder / "address");
    drive.live = line_of(folder / "state") == "live";
    for (const std::string& name : names_in(folder)) {
      if (!name.starts_with("nvme")) continue;
      const auto space = static_cast<uint32_t>(number_in(folder / name / "nsid"));
      drive.namespaces.push_back(namespace_at(roots, device_of_path(name), space));
    }
  }
  if (drive.controllers > 0) return drive;
  return Error(Code::not_found, "the kernel has no NVMe drive with the serial number " + serial +
                                    " (sp-drive list)");
}

Result<std::string> block_device_of(const Roots& roots, const Name& name) {
  SP_TRY(const KernelDrive drive, find_kernel_drive(roots, name.serial));
  if (drive.has_twin)
    return Error(
        Code::invalid,
        name.text() +
            ": several drives have this serial number: name each by its path in /dev/disk/by-path");
  for (const KernelDrive::Namespace& space : drive.namespaces) {
    if (space.whole.extent.space != name.space) continue;
    if (name.partition == 0) return space.whole.path;
    for (const BlockDevice& partition : space.partitions)
      if (partition.extent.partition == name.partition) return partition.path;
    return Error(Code::not_found, name.text() + ": " + space.whole.path + " has no partition " +
                                      std::to_string(name.partition));
  }
  return Error(Code::not_found,
               name.text() + ": the drive has no namespace " + std::to_string(name.space));
}

}  // namespace sp::nvme
