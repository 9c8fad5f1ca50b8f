// Sparsifying: gives back the place of blocks of a volume that hold nothing but zeros, which a
// client does not notice when they are few within a larger write. The content stays the same. What
// such a block covers in a snapshot below stays there. Nobody else may write meanwhile. Thread
// rule: one reactor; `done` runs in a later turn, once.
#pragma once
#include "backup/stream/fill.h"
#include "backup/stream/scan.h"

namespace sp::replicate {

class Sparsifying {
 public:
  // Device and inventory outlive this.
  Sparsifying(io::Host& host, client::BlockDevice& device, client::Inventory& inventory,
              Callback<void(Status)> done);
  uint64_t position() const { return position_; }
  uint64_t zeros_bytes() const { return zeros_bytes_; }  // that were found, and given back

 private:
  void step();
  void end(Status outcome);
  Scan scan_;
  Fill fill_;
  uint64_t position_ = 0, zeros_bytes_ = 0;
  Status outcome_;
  Callback<void(Status)> done_;
};

}  // namespace sp::replicate
