// SnapshotCopy: makes a volume equal to a snapshot, if it was equal to an earlier one before.
// Thread rule: one reactor. Destroying it stops the copying; `done` never runs inside a call.
#pragma once
#include <functional>
#include <memory>

#include "access/client/volume.h"
#include "backup/stream/fill.h"
#include "backup/stream/scan.h"
#include "platform/base/lifetime.h"

namespace sp::replicate {

class SnapshotCopy {
 public:
  struct Plan {
    VolumeId since = 0;        // the earlier snapshot; 0: the volume was empty
    uint64_t since_bytes = 0;  // its size
    uint64_t start = 0;        // up to here, an earlier try has done the work
  };

  SnapshotCopy(io::Host& host, std::shared_ptr<client::Volume> snapshot,
               std::shared_ptr<client::Volume> volume, const Plan& plan,
               std::function<void(const Status&)> done);

  uint64_t position() const { return fill_.complete_to(given_); }  // all before it is durable
  uint64_t data_bytes() const { return data_bytes_; }

 private:
  void copy_next();
  void finish();

  const std::shared_ptr<client::Volume> snapshot_, volume_;
  const Plan plan_;
  const std::function<void(const Status&)> done_;
  Scan scan_;
  Fill fill_;
  uint64_t given_, data_bytes_ = 0;
  Lifetime lifetime_;
};

}  // namespace sp::replicate
