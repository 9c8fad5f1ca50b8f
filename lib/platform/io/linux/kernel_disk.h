// Opens files and block devices as Disks over a KernelReactor, and "memory:PATH" as a MemoryDisk.
// For real_host.cc only. Direct I/O where the file system takes it; else through the page cache,
// with fdatasync as flush, and the log says so. Held by flock, block devices also by O_EXCL (which
// refuses mounted ones). Small reads and writes of a file on tmpfs are plain system calls: they
// wait for no device, and both reactors would give each to a worker thread.
#pragma once
#include "platform/base/log.h"
#include "platform/io/disk.h"
#include "platform/io/linux/kernel_reactor.h"

namespace sp::io {

class KernelDiskOpener final : public DiskOpener {
 public:
  KernelDiskOpener(KernelReactor& reactor, const Clock& clock, Log& log)
      : reactor_(reactor), clock_(clock), log_(log) {}
  Result<std::unique_ptr<Disk>> open(const std::string& path, const OpenOptions& options) override;

 private:
  KernelReactor& reactor_;
  const Clock& clock_;
  Log& log_;
};

}  // namespace sp::io
