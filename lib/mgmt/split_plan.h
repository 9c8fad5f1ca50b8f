// The next step in splitting the disk sets of a template, or why there is none. The job that splits
// (jobs/splitter.h) and the answers of the API use the same function. Pure.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/split.h"
#include "cluster/member/member.h"

namespace sp::api {

// Stripes are brought back to copies only while all disks of their sets stay below this fill.
constexpr uint64_t fill_percent_thawing = 80;

struct SplitStep {
  uint32_t goal = 0;  // sets that the group is to have
  std::optional<map::SplitSets> command;
  std::string waits_for;  // for people; empty: for nothing, or only for the step before
  bool needs_reports = false;
};

// Without `reports`, a step that depends on free space only says that it needs them.
SplitStep next_split(const map::Map& map, const map::AllocationGroup& group,
                     const std::vector<member::ServiceReport>* reports);

}  // namespace sp::api
