// CopyWatch: does the I/O for the server's CopyJudge. It asks for the state of the drives that keep
// writes waiting, answers such questions, and proposes to suspend sick disks.
// Owned by the server. Thread rule: the server's reactor.
#pragma once
#include <vector>

#include "platform/base/lifetime.h"
#include "storage/serve/context.h"

namespace sp::serve {

class CopyWatch {
 public:
  explicit CopyWatch(Context& context);

  void tick();  // each limits::server_tick
  void epoch_begins(const map::DiskSet& row);
  const std::vector<DiskId>& sick_disks() const { return sick_; }

 private:
  void ask(DiskId disk);
  void suspend_sick_disks();

  Context& context_;
  std::vector<DiskId> sick_;
  io::Instant verdict_next_{INT64_MIN};
  Lifetime lifetime_;
};

}  // namespace sp::serve
