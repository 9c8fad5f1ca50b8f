// The Store of a real service. A thread of its own writes the files, so a slow or full file system
// holds nobody up. Records wait in memory, up to a bound, while they cannot be written.
// Thread rule: as Store. The destructor writes what waits.
#pragma once
#include <memory>

#include "audit/store.h"
#include "platform/base/ids.h"

namespace sp::io {
class RealHost;
}

namespace sp::audit {

struct StoreOptions {
  std::string directory;
  ServiceId self;                     // a beacon or a management service
  uint64_t bytes_max = 0;             // of both services of the node together
  size_t waiting_records_max = 4096;  // of each chain, while it cannot be written
};

std::string directory_in(const std::string& state_dir);
std::shared_ptr<Store> open_store(io::RealHost& host, const StoreOptions& options);

}  // namespace sp::audit
