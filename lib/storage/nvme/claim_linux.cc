#include "storage/nvme/claim_linux.h"

#include <fcntl.h>
#include <libnvme.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "storage/disk/superblock.h"

namespace sp::nvme {

namespace {

constexpr std::string_view bridge_class = "0x0604";

// Past the page cache: direct servers have changed the drive without the kernel's knowledge.
Status check_ours(int whole, const BlockDevice& device, ClusterId cluster) {
  alignas(page_bytes) std::array<std::byte, disk::superblock_bytes> page{};
  const auto offset = static_cast<off_t>(device.extent.offset_bytes);
  if (pread(whole, page.data(), page.size(), offset) < 0)
    return io::system_error(device.path, "cannot be read", errno);
  const auto superblock = disk::decode_superblock(page);
  if (!superblock.ok() && superblock.error().code() != Code::not_found)
    return Error(Code::refused, device.path + ": " + superblock.error().message());
  if (!superblock.ok() || superblock->cluster != cluster)
    return Error(Code::refused, device.path + " is no disk of this cluster");
  return {};
}

// What cannot be asked here is checked when a seat is granted.
bool has_metadata(int whole, uint32_t space) {
  alignas(page_bytes) nvme_id_ns identity{};
  if (nvme_identify_ns(whole, space, &identity) != 0) return false;
  const unsigned format = (identity.flbas & NVME_NS_FLBAS_LOWER_MASK) |
                          (identity.flbas & NVME_NS_FLBAS_HIGHER_MASK) >> 1;
  return identity.lbaf[format].ms != 0;
}

}  // namespace

Status check_isolation(const Roots& roots, const KernelDrive& drive) {
  if (drive.controllers > 1)
    return Error(Code::refused, "several controllers have this serial number");
  const auto devices = roots.sys / "bus/pci/devices";
  if (link_of(devices / drive.address / "iommu_group").empty())
    return Error(Code::refused, "there is no IOMMU (sp-drive advise)");
  for (const std::string& other : names_in(devices / drive.address / "iommu_group/devices"))
    if (other != drive.address && !line_of(devices / other / "class").starts_with(bridge_class))
      return Error(Code::refused, "it shares its IOMMU group with " + other);
  return {};
}

Status check_all_shown(const KernelDrive& drive, std::span<const uint32_t> active) {
  for (const uint32_t number : active) {
    const auto has_number = [number](const KernelDrive::Namespace& space) {
      return space.whole.extent.space == number;
    };
    if (number != 0 && std::ranges::none_of(drive.namespaces, has_number))
      return Error(Code::refused,
                   "the kernel shows no block device for its namespace " + std::to_string(number));
  }
  return {};
}

Result<Claim> claim(const KernelDrive& drive, ClusterId cluster) {
  Claim claim;
  for (const KernelDrive::Namespace& space : drive.namespaces) {
    const std::string& path = space.whole.path;
    // Fails while any partition is mounted or held, too.
    const int fd =
        claim.held.emplace_back(::open(path.c_str(), O_RDONLY | O_EXCL | O_DIRECT | O_CLOEXEC))
            .get();
    if (fd < 0)
      return errno == EBUSY ? Error(Code::refused, path + " is mounted or in use")
                            : io::system_error(path, "cannot be opened", errno);
    if (has_metadata(fd, space.whole.extent.space))
      return Error(Code::refused, "the sectors of " + path + " have metadata");
    for (const BlockDevice& device :
         space.partitions.empty() ? std::vector{space.whole} : space.partitions) {
      SP_CHECK(check_ours(fd, device, cluster));
      claim.extents.push_back(device.extent);
    }
  }
  if (claim.extents.empty() || claim.extents.size() > extents_max)
    return Error(Code::refused, "it has " + std::to_string(claim.extents.size()) + " disks");
  // Controllers before NVMe 1.1 have no such list.
  alignas(page_bytes) nvme_ns_list active{};
  if (nvme_identify_active_ns_list(claim.held.front().get(), 0, &active) == 0)
    SP_CHECK(check_all_shown(drive, active.ns));
  return claim;
}

}  // namespace sp::nvme
