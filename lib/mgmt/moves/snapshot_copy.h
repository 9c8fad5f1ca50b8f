// SnapshotCopy: makes a volume equal to a snapshot, if it was equal to an earlier one before.
// Thread rule: one reactor. Its tasks end inside a callback of the volumes, so destroy it in a
// later turn.
#pragma once
#include <memory>

#include "access/client/volume.h"
#include "backup/stream/fill.h"
#include "backup/stream/scan.h"

namespace sp::mgmt {

class SnapshotCopy {
 public:
  struct Plan {
    VolumeId since = 0;        // the earlier snapshot; 0: the volume was empty
    uint64_t since_bytes = 0;  // its size
    uint64_t start = 0;        // up to here, an earlier try has done the work
  };

  SnapshotCopy(io::Host& host, std::shared_ptr<client::Volume> snapshot,
               std::shared_ptr<client::Volume> volume, const Plan& plan);

  // Starts to write the next range that differs. After the last one, it waits until all is durable.
  Task<Status> copy_next();
  bool is_complete() const { return is_complete_; }
  uint64_t position() const { return fill_.complete_to(given_); }  // all before it is durable
  uint64_t data_bytes() const { return data_bytes_; }

 private:
  const std::shared_ptr<client::Volume> snapshot_, volume_;
  const Plan plan_;
  replicate::Scan scan_;
  replicate::Fill fill_;
  uint64_t given_, data_bytes_ = 0;
  bool is_complete_ = false;
};

}  // namespace sp::mgmt
