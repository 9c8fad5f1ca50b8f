#include "tools/csi/device_linux.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace sp::csi {

namespace {

// BLKDISCARD. Its header linux/fs.h conflicts with sys/mount.h in some versions of glibc.
constexpr unsigned long discard_range = _IO(0x12, 119);

}  // namespace

Result<Device> Device::open(const std::string& link, int flags) {
  Device device;
  device.link_ = link;
  SP_TRY(device.fd_, os::open_fd(link, flags | O_DIRECT | O_CLOEXEC));
  struct stat opened {
  }, linked{};
  int read_only = 0;
  if (::fstat(device.fd_.number(), &opened) != 0 || ::stat(link.c_str(), &linked) != 0 ||
      ::ioctl(device.fd_.number(), BLKROGET, &read_only) != 0)
    return os::system_error("look at " + link, errno);
  // Until a device is open, its number can pass to another volume.
  if (opened.st_rdev != linked.st_rdev) return Error(Code::transient, link + " has just changed");
  device.number_ = opened.st_rdev;
  device.is_read_only_ = read_only != 0;
  return device;
}

Result<uint64_t> Device::size_bytes() const {
  uint64_t bytes = 0;
  if (::ioctl(fd_.number(), BLKGETSIZE64, &bytes) == 0) return bytes;
  return os::system_error("get the size of " + link_, errno);
}

Result<Buffer> read_at(const os::Fd& fd, const std::string& name, uint64_t offset, size_t size) {
  Buffer buffer = Buffer::allocate(size);
  const ssize_t count = ::pread(fd.number(), buffer.data(), size, static_cast<off_t>(offset));
  if (std::cmp_equal(count, size)) return buffer;
  return os::system_error("read " + name, count < 0 ? errno : EIO);
}

Result<Buffer> Device::read(uint64_t offset, size_t size) const {
  return read_at(fd_, link_, offset, size);
}

Status Device::write(uint64_t offset, Bytes bytes) const {
  const ssize_t count =
      ::pwrite(fd_.number(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
  if (std::cmp_equal(count, bytes.size())) return {};
  return os::system_error("write " + link_, count < 0 ? errno : EIO);
}

Status Device::discard(uint64_t offset, uint64_t size) const {
  uint64_t range[] = {offset, size};
  if (::ioctl(fd_.number(), discard_range, range) == 0) return {};
  return os::system_error("discard " + link_, errno);
}

Status Device::flush() const {
  return ::fsync(fd_.number()) == 0 ? Status() : os::system_error("flush " + link_, errno);
}

}  // namespace sp::csi
