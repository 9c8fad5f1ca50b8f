#include "tools/offline/disk_read_notes.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <filesystem>
#include <fstream>

#include "backup/stream/fd_stream_linux.h"
#include "platform/base/units.h"
#include "tools/cli/progress.h"

namespace sp::bare {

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

}  // namespace

void print_notes(const Disks* disks) {
  if (disks == nullptr) return;
  for (const BareDisk& disk : disks->disks)
    if (!disk.store)
      fmt::print(stderr, "sp-disk-read: {} is left out: {}\n", disk.path, disk.problem);
  const BareDisk& newest = disks->disks[disks->map_from];
  if (disks->map)
    fmt::print(stderr, "sp-disk-read: names are those of {:%Y-%m-%d %H:%M:%S} UTC, by {}\n",
               fmt::gmtime(newest.written_ms / 1000), newest.path);
  else
    fmt::print(stderr,
               "sp-disk-read: no disk has a copy of the agreed state: layers have no names\n");
}

Status check_output(const std::vector<std::string>& disks) {
  struct stat output {};
  struct stat disk {};
  if (fstat(STDOUT_FILENO, &output) != 0 || !(S_ISREG(output.st_mode) || S_ISBLK(output.st_mode)))
    return {};
  const bool is_device = S_ISBLK(output.st_mode);
  for (const std::string& path : disks) {
    if (stat(path.c_str(), &disk) != 0) continue;
    const bool same_file = disk.st_dev == output.st_dev && disk.st_ino == output.st_ino;
    if (same_file || (is_device && S_ISBLK(disk.st_mode) && disk.st_rdev == output.st_rdev))
      return Error(Code::refused, path + " is to be read, and would be written over");
  }
  const replicate::OwnFd fd(::open("/proc/self/fd/1", O_RDONLY | O_CLOEXEC));
  const off_t end = lseek(fd.number(), 0, SEEK_END);
  std::array<std::byte, disk::superblock_bytes> page{};
  std::vector<off_t> places = is_device ? partition_starts(output.st_rdev) : std::vector<off_t>();
  places.insert(places.end(), {0, end - static_cast<off_t>(page.size())});
  posix_fadvise(fd.number(), 0, 0, POSIX_FADV_DONTNEED);  // partitions have caches of their own
  for (const off_t at : places) {
    if (at < 0 || pread(fd.number(), page.data(), page.size(), at) != ssize_t{page.size()})
      continue;
    const auto found = disk::decode_superblock(page);
    if (found.ok() || found.error().code() == Code::damaged)
      return Error(Code::refused,
                   "standard output is a disk of a cluster: write to a file, or into a pipe");
  }
  return {};
}

void print_progress(const Reading& reading, io::Timer& timer) {
  cli::show_progress(reading.size_bytes() == 0
                         ? "reading the tables of the disks"
                         : cli::progress_text(reading.position(), reading.size_bytes()));
  timer.arm(std::chrono::seconds(1), [&reading, &timer] { print_progress(reading, timer); });
}

}  // namespace sp::bare
