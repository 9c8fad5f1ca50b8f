// Templates that have fewer disk sets than they are to have.
#include <fmt/format.h>

#include "cluster/map/split_rules.h"
#include "mgmt/planning/split_plan.h"
#include "mgmt/status/parts.h"

namespace sp::mgmt {

// A coded template takes days to split, and an administrator may have reasons to wait. So only a
// split that is over in minutes keeps the cluster from being healthy.
void split_warnings(const map::Map& map, const Reports& reports, const SplitMisfits& misfits,
                    Findings& findings) {
  for (const auto& [id, group] : map.groups) {
    SplitStep step = next_split(map, group, &reports);
    if (step.goal == group.set_count) continue;
    const SplitMisfit* const misfit = misfit_in_the_way(misfits, group, step);
    if (misfit != nullptr) step.waits_for = misfit->why;
    std::string text = fmt::format(
        "template {} has {} disk sets for {} disks, and is to have {}: {}", group.template_name,
        group.set_count, map::disk_count_of(map, group), step.goal,
        step.waits_for.empty() ? "they are being split" : "the split waits, " + step.waits_for);
    if (!map.cluster.splitting_off && !map.codings.contains(id) && misfit == nullptr)
      findings.warn(FindingCode::sets_few, std::move(text));
    else
      findings.note(FindingCode::sets_few, std::move(text));
  }
}

}  // namespace sp::mgmt
