// Device: an open block device of sp-block. Its reads and writes bypass the page cache, and take
// whole blocks. Thread rule: one thread, which it blocks.
#pragma once
#include <sys/types.h>

#include "platform/base/buffer.h"
#include "platform/os/os_linux.h"

namespace sp::csi {

class Device {
 public:
  // `flags`: of open(2). Code::not_found if the volume is not attached.
  static Result<Device> open(const std::string& link, int flags);

  const std::string& link() const { return link_; }
  dev_t number() const { return number_; }
  bool is_read_only() const { return is_read_only_; }
  Result<uint64_t> size_bytes() const;

  Result<Buffer> read(uint64_t offset, size_t size) const;
  Status write(uint64_t offset, Bytes bytes) const;
  Status discard(uint64_t offset, uint64_t size) const;
  Status flush() const;

 private:
  std::string link_;
  os::Fd fd_;
  dev_t number_ = 0;
  bool is_read_only_ = false;
};

// Reads exactly `size` bytes of a file or device. `name` is for the error.
Result<Buffer> read_at(const os::Fd& fd, const std::string& name, uint64_t offset, size_t size);

}  // namespace sp::csi
