#include <fcntl.h>
#include <fmt/format.h>
#include <libfdisk/libfdisk.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <memory>

#include "storage/disk/foreign.h"
#include "storage/disk/whole_drive.h"

namespace sp::disk {

namespace {

// The type of our partitions, as sp-disk-init(8) names it. Nothing mounts these by itself.
constexpr const char* partition_type = "5E7B0C1D-8A43-4F6E-9D52-53504449534B";
constexpr uint64_t sysfs_sector_bytes = 512;  // whatever the drive has

template <class T>
using FdiskPointer = std::unique_ptr<T, void (*)(T*)>;

uint64_t sysfs_number(const std::string& file) {
  uint64_t number = 0;
  std::ifstream(file) >> number;
  return number;
}

// udev needs a moment to let go of a drive, and to make the node of a partition.
bool holds_soon(const std::function<bool()>& condition) {
  for (int tries = 0; tries < 500; ++tries) {
    if (condition()) return true;
    usleep(10'000);
  }
  return false;
}

// The kernel keeps the partitions of a table that was erased while one of them was in use.
bool has_table(int fd) {
  constexpr off_t signature_offset = 510;  // of the first sector, which a GPT has too
  std::array<unsigned char, 2> signature{};
  posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  return pread(fd, signature.data(), signature.size(), signature_offset) == 2 &&
         signature[0] == 0x55 && signature[1] == 0xaa;
}

// These return 0 or a negative errno, as libfdisk does.
int clear_ends(int fd, uint64_t device_bytes) {
  const std::vector<char> zeros(1 << 20);
  for (const uint64_t offset : {uint64_t{0}, device_bytes - zeros.size()}) {
    const ssize_t written = pwrite(fd, zeros.data(), zeros.size(), static_cast<off_t>(offset));
    if (written != static_cast<ssize_t>(zeros.size())) return written < 0 ? -errno : -EIO;
  }
  return 0;
}

int add_part(fdisk_context* context, size_t index, const Part& part) {
  const FdiskPointer<fdisk_partition> entry(fdisk_new_partition(), fdisk_unref_partition);
  const FdiskPointer<fdisk_parttype> type(fdisk_new_unknown_parttype(0, partition_type),
                                          fdisk_unref_parttype);
  if (!entry || !type) return -ENOMEM;
  const uint64_t sector_bytes = fdisk_get_sector_size(context);
  fdisk_partition_set_partno(entry.get(), index);
  fdisk_partition_set_start(entry.get(), part.offset / sector_bytes);
  fdisk_partition_set_size(entry.get(), part.size_bytes / sector_bytes);
  fdisk_partition_size_explicit(entry.get(), 1);
  fdisk_partition_set_type(entry.get(), type.get());
  fdisk_partition_set_name(entry.get(), "sp");
  return fdisk_add_partition(context, entry.get(), nullptr);
}

int write_gpt(int fd, const std::string& path, const std::vector<Part>& parts) {
  const FdiskPointer<fdisk_context> context(fdisk_new_context(), fdisk_unref_context);
  const FdiskPointer<fdisk_table> none_before(fdisk_new_table(), fdisk_unref_table);
  if (!context || !none_before) return -ENOMEM;
  fdisk_disable_dialogs(context.get(), 1);
  // Else the first usable sector follows the drive's optimal I/O size, which may be above 1 MiB.
  fdisk_save_user_grain(context.get(), 1 << 20);
  int result = fdisk_assign_device_by_fd(context.get(), fd, path.c_str(), 0);
  if (result == 0) result = fdisk_create_disklabel(context.get(), "gpt");
  for (size_t index = 0; result == 0 && index < parts.size(); ++index)
    result = add_part(context.get(), index, parts[index]);
  if (result == 0) result = fdisk_write_disklabel(context.get());
  if (result == 0 && fsync(fd) != 0) result = -errno;
  if (result == 0) result = fdisk_reread_changes(context.get(), none_before.get());
  return result;
}

}  // namespace

Result<WholeDrive> WholeDrive::open(const std::string& path) {
  io::OwnedFd fd(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  struct stat about {};
  if (fd.get() < 0 || fstat(fd.get(), &about) != 0) return io::system_error(path, "open", errno);
  if (!S_ISBLK(about.st_mode))
    return Error(Code::invalid, path + " is no block device: make several files instead of parts");
  std::error_code failed;
  const std::string sysfs = std::filesystem::canonical(
      fmt::format("/sys/dev/block/{}:{}", major(about.st_rdev), minor(about.st_rdev)), failed);
  if (failed) return io::system_error(path, "look it up in /sys", failed.value());
  if (sysfs_number(sysfs + "/partition") != 0)
    return Error(Code::invalid, path + " is a partition: name the whole drive");
  SP_CHECK(io::check_sector_size(path, sysfs_number(sysfs + "/queue/logical_block_size")));
  return WholeDrive(path, std::move(fd), sysfs);
}

uint64_t WholeDrive::size_bytes() const {
  return sysfs_number(sysfs_ + "/size") * sysfs_sector_bytes;
}

Status WholeDrive::check_part_count(uint32_t count) const {
  const uint64_t with_whole = sysfs_number(sysfs_ + "/ext_range");
  if (count < with_whole) return {};
  return Error(Code::invalid,
               fmt::format("the kernel makes at most {} partitions of {}: split it with the tool "
                           "that made it, and format each piece",
                           std::max<uint64_t>(with_whole, 1) - 1, path_));
}

std::string WholeDrive::part_name(size_t index) const {
  const std::string name = std::filesystem::path(sysfs_).filename();
  const bool ends_in_digit = name.back() >= '0' && name.back() <= '9';
  return fmt::format("{}{}{}", name, ends_in_digit ? "p" : "", index + 1);
}

std::string WholeDrive::part_path(size_t index) const {
  std::string name = part_name(index);
  std::replace(name.begin(), name.end(), '!', '/');  // how sysfs writes /dev/cciss/c0d0
  return "/dev/" + name;
}

bool WholeDrive::has(const std::vector<Part>& parts) const {
  size_t known = 0;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(sysfs_, ignored))
    known += sysfs_number(entry.path() / "partition") != 0 ? 1 : 0;
  if (known != parts.size() || !has_table(fd_.get())) return false;
  for (size_t index = 0; index < parts.size(); ++index) {
    const std::string folder = sysfs_ + "/" + part_name(index);
    const Part there{sysfs_number(folder + "/start") * sysfs_sector_bytes,
                     sysfs_number(folder + "/size") * sysfs_sector_bytes};
    if (there != parts[index]) return false;
  }
  return true;
}

Result<std::vector<Holding>> WholeDrive::holdings_of(const Part& part) const {
  constexpr size_t window_bytes = 128 << 10;
  // The cache of the whole drive does not see what was written through a partition.
  posix_fadvise(fd_.get(), 0, 0, POSIX_FADV_DONTNEED);
  std::vector<std::byte> head(window_bytes), tail(window_bytes);
  const auto read_at = [&](uint64_t offset, std::vector<std::byte>& into) {
    errno = EIO;  // of a short read
    return pread(fd_.get(), into.data(), into.size(), static_cast<off_t>(part.offset + offset)) ==
           std::ssize(into);
  };
  const uint64_t tail_offset = part.size_bytes - window_bytes;
  if (!read_at(0, head) || !read_at(tail_offset, tail))
    return io::system_error(path_, "read", errno);
  const ProbeWindow windows[] = {{0, head}, {tail_offset, tail}};
  std::vector<Holding> holds = recognise(windows, part.size_bytes);
  SP_TRY(auto foreign, foreign_holdings(path_, part.offset, part.size_bytes));
  merge_holdings(holds, std::move(foreign));
  return holds;
}

void WholeDrive::announce(size_t part_count) const {
  std::ofstream(sysfs_ + "/uevent") << "change";
  for (size_t index = 0; index < part_count; ++index)
    std::ofstream(sysfs_ + "/" + part_name(index) + "/uevent") << "change";
}

Status WholeDrive::lock() {
  if (holds_soon([this] { return flock(fd_.get(), LOCK_EX | LOCK_NB) == 0; })) return {};
  return Error(Code::refused, path_ + " is in use by another process (lslocks names it)");
}

Status WholeDrive::write_table(const std::vector<Part>& parts) {
  {
    const io::OwnedFd fd(::open(path_.c_str(), O_RDWR | O_EXCL | O_CLOEXEC));
    if (fd.get() < 0) return io::system_error(path_, "open", errno);
    int result = clear_ends(fd.get(), size_bytes());
    if (result == 0) result = write_gpt(fd.get(), path_, parts);
    if (result != 0)
      return io::system_error(path_, "write a partition table", result < 0 ? -result : EIO);
  }
  const std::string last = part_path(parts.size() - 1);
  if (holds_soon([&] { return has(parts) && access(last.c_str(), F_OK) == 0; })) return {};
  return Error(Code::io, fmt::format("{} has its partition table, but {} has not appeared: run "
                                     "partx --update {}, and then this command again",
                                     path_, last, path_));
}

}  // namespace sp::disk
