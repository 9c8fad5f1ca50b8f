#include "tools/volume/cluster_disk_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <vector>

#include "platform/os/os_linux.h"
#include "storage/disk/superblock.h"

namespace sp::replicate {

namespace {

std::vector<off_t> partition_starts(dev_t drive) {
  constexpr off_t sysfs_sector_bytes = 512;
  std::vector<off_t> starts;
  std::error_code ignored;
  const std::string folder = fmt::format("/sys/dev/block/{}:{}", major(drive), minor(drive));
  for (const auto& entry : std::filesystem::directory_iterator(folder, ignored))
    if (off_t sector = 0; std::ifstream(entry.path() / "start") >> sector)
      starts.push_back(sector * sysfs_sector_bytes);
  return starts;
}

bool is_cluster_disk(const std::string& path, ClusterId own) {
  struct stat info {};
  if (stat(path.c_str(), &info) != 0 || !(S_ISREG(info.st_mode) || S_ISBLK(info.st_mode)))
    return false;
  const os::Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const off_t end = lseek(fd.number(), 0, SEEK_END);
  std::array<std::byte, disk::superblock_bytes> page{};
  std::vector<off_t> places =
      S_ISBLK(info.st_mode) ? partition_starts(info.st_rdev) : std::vector<off_t>();
  places.insert(places.end(), {0, end - static_cast<off_t>(page.size())});
  posix_fadvise(fd.number(), 0, 0, POSIX_FADV_DONTNEED);  // partitions have caches of their own
  return std::ranges::any_of(places, [&](off_t at) {
    if (at < 0 || pread(fd.number(), page.data(), page.size(), at) != ssize_t{page.size()})
      return false;
    const auto found = disk::decode_superblock(page);
    if (own != 0 && S_ISREG(info.st_mode)) return found.ok() && found->cluster == own;
    return found.ok() || found.error().code() != Code::not_found;
  });
}

}  // namespace

Status check_no_cluster_disk(const std::string& output, ClusterId own) {
  const bool is_standard = output.empty() || output == "-";
  if (!is_cluster_disk(is_standard ? "/proc/self/fd/1" : output, own)) return {};
  return Error(Code::refused, fmt::format("{} is a disk of a cluster: write to another file",
                                          is_standard ? "standard output" : output));
}

}  // namespace sp::replicate
