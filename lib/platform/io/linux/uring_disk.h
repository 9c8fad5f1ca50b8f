// Opens files and block devices as Disks over a UringReactor, and "memory:PATH" as a MemoryDisk.
// For real_host.cc only. Direct I/O where the file system takes it; else through the page cache,
// with fdatasync as flush, and the log says so. Held by flock, block devices also by O_EXCL (which
// refuses mounted ones). Small reads and writes of a file on tmpfs are plain system calls: they
// wait for no device, and io_uring would give each to a worker thread.
#pragma once
#include "platform/base/log.h"
#include "platform/io/disk.h"
#include "platform/io/linux/uring_buffers.h"
#include "platform/io/linux/uring_reactor.h"

namespace sp::io {

class UringDiskOpener final : public DiskOpener {
 public:
  UringDiskOpener(UringReactor& reactor, Log& log)
      : reactor_(reactor), log_(log), buffers_(reactor, log) {}
  // Operations on the memory of this arena use registered buffers from here on.
  void use(const Arena& arena) { buffers_.use(arena); }
  Result<std::unique_ptr<Disk>> open(const std::string& path, const OpenOptions& options) override;

 private:
  UringReactor& reactor_;
  Log& log_;
  UringBuffers buffers_;
};

}  // namespace sp::io
