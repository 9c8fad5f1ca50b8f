// JournalGuard: cares for the journals of a server's disks (disk/journal_disk.h). It leaves a
// journal that DiskJudge finds slow. A journal that is slow, has failed or is missing is tested
// with growing pauses, and is used again when it passes. The disk serves meanwhile, so the cluster
// is not asked.
//
// Owned by the server. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>

#include "storage/serve/disk_judge.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class JournalGuard {
 public:
  explicit JournalGuard(Context& context) : context_(context) {}
  void tick();

 private:
  struct Watch {
    // While the journal is in use.
    std::shared_ptr<const io::DiskCounts> flash;
    io::DiskCounts flash_before, drive_before;
    io::Instant used_since, window_ends;
    DiskJudge judge;
    // While it is not.
    io::Instant test_at;
    uint32_t times_left = 0, tests = 0;
  };

  void judge(LocalDisk& disk, Watch& watch);
  void test_when_due(LocalDisk& disk, Watch& watch);
  io::Duration hasty(io::Duration time) const { return time / context_.tuning.disk_haste; }

  Context& context_;
  std::map<DiskId, Watch> watches_;
};

}  // namespace sp::upkeep
