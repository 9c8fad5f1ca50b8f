// Lower tiers: which recovery points move to the template that their policy names.
//
// A snapshot never leaves its disk sets. So it gets a *copy* on the lower template, which then
// takes over its tags, its tenant and its name. While both exist, the point consists of the
// original, because that has the lower serial. One agreed deletion of all originals switches the
// point to its copies.
//
// Servers can compare only snapshots of one family. So a point leaves only after the next one has
// its copies, and that one stays as the base for the following difference.
//
// The plan follows from the estate and the time alone, so work that ends anywhere is continued or
// removed by the next plan. Pure. Results point into the Estate, which outlives them.
#pragma once
#include <string>
#include <vector>

#include "backup/volumecare/plan.h"

namespace sp::care {

namespace tag {
constexpr char tier_fault[] = "sp-tier-fault";  // of a snapshot: why its point has not moved
}  // namespace tag
constexpr std::string_view copy_ending = ".tier";  // of the name of a copy beside its original

std::string copy_tag_of(const Row& original);             // the value of tag::copy
bool has_copy(const Estate& estate, const Point& point);  // of any snapshot, also an unfinished one
bool needs_copy(const Row& snapshot, const std::string& tier);
// Whether its tags, its date or its lock keep it where it is.
bool must_stay(const Row& snapshot);
// What the copy with this serial has when it takes the place of the original.
Tags tags_of_copy(const Row& original, uint64_t copy_serial);

struct TierPlan {
  struct Step {
    const Point* point = nullptr;
    bool leaves = false;  // once the next step has its copies; else it only gets copies
  };
  struct Chain {
    const Series* series = nullptr;
    std::string tier;
    std::vector<Step> steps;  // the oldest first
  };
  std::vector<Chain> chains;
  std::vector<const Row*> stray_copies, stray_landings;  // to be deleted
  std::vector<const Row*> misnamed;                      // their names still have copy_ending
  std::vector<const Row*> stale_faults;                  // their tag::tier_fault is to be removed
  bool empty() const;
};
TierPlan plan_tiers(const Estate& estate, const Now& now);

std::vector<Problem> tier_problems_of(const Estate& estate);

}  // namespace sp::care
