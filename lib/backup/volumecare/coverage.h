// Coverage: what was protected and is not any more, and how far other sites are behind. The check,
// the page and the commands all judge by this. Pure. Results point into the Estate.
#pragma once
#include <string>
#include <vector>

#include "backup/volumecare/plan.h"

namespace sp::care {

// A backup of a large volume takes hours on a slow link.
constexpr int64_t backup_late_after_s = int64_t{6} * 3600;

namespace tag {
// And a site: the administrator knows that this is the last point that goes there.
constexpr char last_at[] = "sp-last.";
}  // namespace tag

// A site or a store has this point of a living entity, whose policy does not name that site. The
// point stays as the base until the policy does so again, or until it gets tag::last_at.
struct DroppedSite {
  const Entity* entity = nullptr;
  const Point* point = nullptr;
  std::string site;
};
std::vector<DroppedSite> dropped_sites(const Estate& estate);

// Entities that had points by a policy and have no policy today, or that had copies at a site and
// get none today, though nobody has said so.
std::vector<Problem> lapses_of(const Estate& estate);

// The entities that differ from this machine only in their owner, and may be parts of it.
std::vector<const Entity*> other_parts_of(const Estate& estate, const Identity& identity);
// Machines with a policy that seem to have fallen apart in this way. Each part gets its own points.
std::vector<Problem> splits_of(const Estate& estate);

// The sites that a policy in use or a waiting backup names.
std::set<std::string> wanted_sites(const Estate& estate);

// The policy by which new points of an own series are expected at the site; null: none are.
const Policy* expected_by(const Estate& estate, const Series& series, const std::string& site);

struct SiteLag {
  const Series* series = nullptr;
  int64_t lag_s = 0, objective_s = 0;
};
// Of each series that is expected there: the age of the newest point that the site has confirmed,
// or else of the oldest one that should have gone.
std::vector<SiteLag> lags_at(const Estate& estate, const std::string& site, int64_t now_s);

// The oldest backup that has yet to go there; null: none.
const Row* oldest_backup_for(const Estate& estate, const std::string& site);

}  // namespace sp::care
