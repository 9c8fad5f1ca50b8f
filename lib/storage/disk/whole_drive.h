// WholeDrive: a block device that can have partitions, and its partition table (libfdisk). Outside
// the seam of io, for commands only.
#pragma once
#include <string>
#include <vector>

#include "platform/io/linux/file_lock.h"
#include "storage/disk/large_drives.h"
#include "storage/disk/probe.h"

namespace sp::disk {

class WholeDrive {
 public:
  // Code::invalid for a file, a partition, or a device of which the kernel makes no partitions.
  static Result<WholeDrive> open(const std::string& path);

  uint64_t size_bytes() const;
  // Code::invalid when the kernel makes fewer partitions of this drive.
  Status check_part_count(uint32_t count) const;
  // Whether the kernel knows these partitions of it, and no others.
  bool has(const std::vector<Part>& parts) const;
  std::string part_path(size_t index) const;  // "/dev/nvme0n1p1" for 0
  // What lies there, whether or not it is a partition yet.
  Result<std::vector<Holding>> holdings_of(const Part& part) const;

  // Keeps udev from reading the table again, which takes the partitions away for a moment, while
  // this lives. Code::refused when another process holds the drive.
  Status lock();
  // Writes a GPT in place of what the first and the last MiB hold, and waits until the partitions
  // can be opened.
  Status write_table(const std::vector<Part>& parts);
  // Has udev look at the drive and its partitions again. It gives up on a drive that stays locked
  // for minutes, and makes no links in /dev/disk then.
  void announce(size_t part_count) const;

 private:
  WholeDrive(std::string path, io::OwnedFd fd, std::string sysfs)
      : path_(std::move(path)), fd_(std::move(fd)), sysfs_(std::move(sysfs)) {}
  std::string part_name(size_t index) const;

  std::string path_;
  io::OwnedFd fd_;
  std::string sysfs_;  // its folder there
};

}  // namespace sp::disk
