// ServerDisks: how a real server gets at the disks of sp.toml that are named nvme:... or model:...
// It outlives them; the RealHost outlives it. Thread rule: the reactor's thread.
#pragma once
#include <functional>
#include <memory>

#include "platform/io/linux/real_host.h"
#include "storage/disk/discover.h"

namespace sp::nvme {

class ServerDisks {
 public:
  explicit ServerDisks(io::RealHost& real);
  ~ServerDisks();

  // Calls `ready` with a host whose next open() of `path` gives the disk or says why not. For other
  // paths that is the real host, inside the call.
  void prepare(const std::string& path, std::function<void(io::Host&)> ready);
  // Of any path, once it is open.
  disk::Hardware hardware_of(const std::string& path) const;

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace sp::nvme
