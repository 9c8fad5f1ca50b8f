// Demoter: turns the copies of a disk whose metadata cannot be restored into outdated ones
// (store/damage.h). Recovery compares those in full, and repairs may take blocks from them. Its
// columns need no mark: a reader notices what they lack, and the Keeper computes it again.
//
// Invariant: nothing is written to the disk while a set counts it as complete, unless an
// administrator has accepted that (map/outdated_disks.h). The disk leaves the base of a set only if
// the primary has the newest writes of this disk. So the best copy stays as it is for sp-disk-read.
//
// The disk is down meanwhile. Owned by the server, like the store. Thread rule: one reactor.
#pragma once
#include <set>
#include <string>
#include <vector>

#include "platform/base/lifetime.h"
#include "storage/serve/inspect.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class Demoter {
 public:
  // It outlives the Demoter, because the disk may be opened several times.
  struct Past {
    bool has_just_served = false;  // when the damage was found
    std::set<SetId> complete{};    // that have had it in their base since then
  };
  Demoter(Context& context, DiskId disk, store::Store& store, Past& past);

  // Only under a lease, and while the map knows this very disk. True: it may be rewritten now.
  bool tick();
  void rewrite();  // the store was opened with Tolerance::all
  // The disk can be closed, and opened as usual. After an error it is still damaged.
  bool is_done() const { return step_ == Step::done; }
  bool has_rewritten() const { return has_rewritten_; }
  bool is_awaited() const;  // an administrator has accepted what is left on this disk
  const std::string& obstacle() const { return obstacle_; }  // for people

 private:
  enum class Step : uint8_t { resting, asking, writing, done };

  bool is_accepted() const;
  std::string find_obstacle();
  void ask_next();
  bool is_ahead_of(const wire::InspectCopyReply& primary, SetId set) const;
  void leave_base(const map::SetEvict& command, const wire::InspectCopyReply& primary);
  void end_attempt();
  store::SetRecord outdated_record(store::SetRecord found) const;

  Context& context_;
  DiskId disk_;
  store::Store& store_;
  Past& past_;
  Step step_ = Step::resting;
  bool has_rewritten_ = false;
  io::Instant next_;
  uint32_t attempts_ = 0;
  std::vector<SetId> unasked_;  // of the sets that count the disk as complete
  std::string obstacle_;
  Lifetime lifetime_;
};

}  // namespace sp::upkeep
