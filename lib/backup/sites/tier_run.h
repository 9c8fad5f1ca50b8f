// What 'sp-vcctl tier' does: it carries out the plan of backup/volumecare/tier_plan.h.
//
// It has a lock of its own, because a copy can take hours. It holds the lock of VolumeCare only
// while a point changes over to its copies. A failure ends the work for one machine, and stays in a
// tag of the point. Thread rule: one reactor, on which the Process pauses.
#pragma once
#include "backup/sites/home.h"
#include "backup/volumecare/plan.h"
#include "backup/volumecare/process.h"

namespace sp::sites {

constexpr char tier_lock_bucket[] = "vc-tier-lock";

struct TierReport {
  struct Action {
    std::string entity, slot, tier;
    bool has_moved = false;      // else it has only got its copies
    uint64_t content_bytes = 0;  // that this run has copied
  };
  std::vector<Action> actions;
  std::vector<care::Problem> problems;  // entities as they are shown
  std::optional<Error> ended_by;        // before it was through
};

// `patience`: for a lock, and for a copy that makes no progress.
Task<TierReport> move_to_tiers(Home& home, keeper::Process& process, io::Duration patience);

}  // namespace sp::sites
