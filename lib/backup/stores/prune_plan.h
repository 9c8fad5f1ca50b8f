// Which stored points go. They are judged like points that a site has received, with two
// differences: monthly and yearly rules choose among the full copies, and a point stays while
// another one builds on it. Pure. Results point into the Catalogue.
#pragma once
#include "backup/stores/catalogue.h"
#include "backup/volumecare/plan.h"

namespace sp::stores {

struct PruneInput {
  const Catalogue& catalogue;  // of one cluster
  const care::Estate& here;
  care::Now now;
  int64_t min_delete_delay_s = 0;
  std::set<std::string> pinned_keys{};  // of points that are in use
};

struct PrunePlan {
  // In the order of deletion: the oldest chain first, and of each chain the newest point first.
  std::vector<const StoredPoint*> deletions;
  size_t unusual = 0;  // of them: the policy was reduced, or the machine is deleted
};
PrunePlan plan_prune(const PruneInput& input);

// The newest point of each machine of which this cluster has neither a volume nor a point, although
// the store was never told of its end, and whose policy lets such backups go by now. They are not
// deleted: after a disaster they are all that is left.
std::vector<const StoredPoint*> unclaimed_points(const PruneInput& input);

// These points, their other copies, and all that build on them.
PrunePlan plan_deletion(const Catalogue& catalogue, const std::vector<const StoredPoint*>& chosen);

}  // namespace sp::stores
