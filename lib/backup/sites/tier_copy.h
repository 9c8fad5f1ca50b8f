// The copy of one snapshot of a recovery point on a lower tier (backup/volumecare/tier_plan.h). It
// is a stream that needs no link: the ranges of a Scan go straight into a Fill. As with other
// streams, they arrive in a volume whose tag says how far it is complete.
//
// Thread rule: one reactor.
#pragma once
#include "backup/sites/home.h"

namespace sp::sites {

struct TierCopy {
  VolumeId original = 0;
  VolumeId base = 0, base_copy = 0;  // a snapshot of its family and the copy of that; 0: none
  std::string tier;
  io::Duration patience{};                  // without progress
  std::function<Task<Status>()> keep_lock;  // runs each second
};

struct TierCopied {
  VolumeId snapshot = 0;
  uint64_t content_bytes = 0;
};

// Code::no_space: it would take the last tenth of the template, and nothing of it is left there.
// Code::timed_out: it has made no progress. Code::stale: a snapshot was deleted meanwhile.
Task<Result<TierCopied>> copy_to_tier(Home& home, TierCopy copy);

}  // namespace sp::sites
