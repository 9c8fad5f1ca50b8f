#include "tools/offline/disk_read_notes.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>

#include "platform/base/units.h"
#include "tools/cli/progress.h"
#include "tools/volume/cluster_disk_linux.h"

#include "storage/store/damage.h"

namespace sp::bare {

void print_notes(const Disks* disks) {
  if (disks == nullptr) return;
  for (const BareDisk& disk : disks->disks)
    if (!disk.store)
      fmt::print(stderr, "sp-disk-read: {} is left out: {}\n", disk.path, disk.problem);
    else if (const store::Damage* const damage = disk.store->damage())
      fmt::print(stderr, "sp-disk-read: {} is read in part: {}\n", disk.path,
                 damage->error.message());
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
  return replicate::check_no_cluster_disk("-");
}

void print_progress(const Reading& reading, io::Timer& timer) {
  cli::show_progress(reading.size_bytes() == 0
                         ? "reading the tables of the disks"
                         : cli::progress_text(reading.position(), reading.size_bytes()));
  timer.arm(std::chrono::seconds(1), [&reading, &timer] { print_progress(reading, timer); });
}

}  // namespace sp::bare
