// SourceCheck: reads every block of a set on the primary's disk, before another copy is cleared to
// be filled from it. A damaged block is repaired from that copy, if it has the same version with
// the same checksum. Otherwise the refill would find the damage when the intact block is gone.
//
// Owned by a Joiner, on the server's thread. It ends without a call when its owner drops it.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class SourceCheck : public std::enable_shared_from_this<SourceCheck> {
 public:
  // `done`: the repairs are durable. An error means that `source` has failed or is full, or that
  // `copy` could not be asked. A block that is damaged on both stays damaged.
  SourceCheck(Context& context, LocalDisk& source, SetId set, DiskId copy,
              std::function<void(Status)> done);

  // Before start(): only the blocks of these writes are read, which the copy is about to drop.
  void limit_to(const std::vector<wire::CopyRecord>& records);
  void start();
  io::Instant last_progress() const { return last_progress_; }

 private:
  struct Walk;
  using WalkPtr = std::shared_ptr<Walk>;

  void next_object();
  void read_run(const WalkPtr& walk);
  void run_read(const WalkPtr& walk, const Status& status);
  void advance(const WalkPtr& walk);
  void finish(Status status);

  Context& context_;
  LocalDisk& source_;
  SetId set_;
  DiskId copy_;
  std::function<void(Status)> done_;
  std::vector<ObjectId> batch_;               // the next object is the last one
  std::map<ObjectId, store::BlockSet> only_;  // empty: all
  ObjectId cursor_;
  bool is_listed_ = false;  // no further batch follows
  uint32_t walks_ = 0;
  io::Instant last_progress_;
};

}  // namespace sp::upkeep
