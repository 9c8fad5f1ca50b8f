// A run of VolumeCare as a plan of actions: which entities get a point, and which points go. It
// follows from the estate and the time alone, so a run that ends anywhere leaves nothing to mend.
//
// Only three things wait for time to pass: a site's minimum delete delay, the week of a fetched
// point, and `after-delete`. They go by the cluster's time, which one clock cannot move. The
// cluster says which points are locked.
//
// Pure. Results point into the Estate, which outlives them.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "backup/volumecare/estate.h"
#include "backup/volumecare/retention.h"

namespace sp::care {

constexpr int64_t fetched_kept_s = 7 * 86400;
// The brake: more points than this, and than this share of all, would go for unusual reasons.
constexpr size_t brake_points = 50, brake_divisor = 10;

struct Now {
  int64_t host_s = 0;     // slots go by this
  int64_t cluster_s = 0;  // what most clocks show; 0: not known
  int64_t due_s = 0;      // earlier dates have come for sure; 0: none has
};

// Those whose newest point is of another slot than `host_s`; the longest overdue first.
std::vector<const Entity*> due_entities(const Estate& estate, int64_t host_s);
// The point that a run takes of an entity that has a policy.
Take scheduled_take(const Estate& estate, const Entity& entity, int64_t host_s);

// Adds the points that are due, as a run would. Their snapshots have no ids.
void assume_taken(Estate& estate, int64_t host_s);

// Whether none of the volumes of a series exists any more, here or by a plan.
bool is_gone(const Estate& estate, const Series& series);

// The policy that decides about the newest point of a series; null: none does.
const Policy* policy_of_series(const Estate& estate, const Series& series);

// One answer for each point of the series.
std::vector<Why> judge(const Estate& estate, const Series& series, const Now& now);

struct Pruning {
  struct Deletion {
    const Point* point = nullptr;
    bool usual = true;      // a newer point has taken its place; else a policy changed, or the like
    bool for_good = false;  // nothing is in doubt; else it goes through the trash
    const Series* series = nullptr;
    // No newer point of the series stays. Such a deletion must wait if a mark or an older deletion
    // of the series has failed: an older point would be left without the tag::leftover.
    bool is_last = false;
  };
  struct Mark {  // a tag for a snapshot
    const Row* snapshot = nullptr;
    const char* key = nullptr;
    std::string value;               // empty: the tag is removed
    const Series* series = nullptr;  // set if deletions of this series depend on it
  };
  std::vector<Deletion> deletions;  // of each series the oldest first
  std::vector<Mark> marks;
  size_t points = 0, unusual = 0;  // all that there are; of the deletions
  bool braked = false;             // nothing is deleted unless somebody says so
};
Pruning plan_pruning(const Estate& estate, const Now& now);

struct Problem {
  std::string entity, text;
};
// Entities that get no points, and points that nothing ever deletes, by mistake. Also hooks
// that have failed, and points that do not reach their lower tier.
std::vector<Problem> problems_of(const Estate& estate);

}  // namespace sp::care
