// The next step in splitting the disk sets of a template, or why there is none. The job that splits
// (jobs/splitter.cc) and the answers of the API use the same function. Pure.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/split.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

// Stripes are brought back to copies only while all disks of their sets stay below this fill.
constexpr uint64_t fill_percent_thawing = 80;

struct SplitStep {
  uint32_t goal = 0;  // sets that the group is to have
  std::optional<map::SplitSets> command;
  std::string waits_for;  // for people; empty: for nothing, or only for the step before
  bool needs_reports = false;
  bool places_again = false;  // the command leads to the end of a doubling, so data will move
};

// The placement after a doubling would fill a disk too far.
struct SplitMisfit {
  uint32_t set_count = 0;  // that the group had then
  std::string why;
  io::Instant retry_at{};
};
using SplitMisfits = std::map<GroupId, SplitMisfit>;
// nullptr if the step does not wait for free space.
const SplitMisfit* misfit_in_the_way(const SplitMisfits& misfits, const map::AllocationGroup& group,
                                     const SplitStep& step);

// Without `reports`, a step that depends on free space only says that it needs them.
SplitStep next_split(const map::Map& map, const map::AllocationGroup& group,
                     const std::vector<member::ServiceReport>* reports);

}  // namespace sp::mgmt
