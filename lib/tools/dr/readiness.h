// Readiness: what a fail-over of a plan would lose, and why it would be refused, as far as this
// cluster knows without asking the other one. Pure.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "tools/dr/choice.h"

namespace sp::dr {

bool runs_here(const Ledger& ledger);

// The newest point of an entity that the site which stands by has.
struct Cover {
  std::string entity;
  std::optional<int64_t> time_s;
  bool may_lack_data = false;  // known only at the site that has the point
};
// Where the plan runs: what the other site has confirmed to sp-replicate. Never empty.
std::vector<Cover> covers_of(const care::Estate& estate, const Ledger& ledger);

// Machines without a point at the site that stands by, or with one older than the objective.
std::vector<std::string> point_problems(const care::Estate& estate, const Ledger& ledger,
                                        int64_t now_s);
// At both sites: after a fail-over the machines need points here, and a way back.
std::vector<std::string> policy_problems(const care::Estate& estate, const Ledger& ledger,
                                         const Members& members);
// Problems of points, and names that are taken. Nothing while the plan is on its way.
std::vector<std::string> risks_of(const care::Estate& estate, const Ledger& ledger, int64_t now_s);

}  // namespace sp::dr
