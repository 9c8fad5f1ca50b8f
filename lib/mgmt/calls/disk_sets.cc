// The calls that show and set the number of disk sets of templates.
#include "api/calls/templates.h"
#include "cluster/map/split_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/planning/split_plan.h"

namespace sp::mgmt {

namespace {

void put_disk_sets(Json& json, const map::Map& map, const map::AllocationGroup& group,
                   const Reports& reports, const SplitMisfits& misfits) {
  const SplitStep step = next_split(map, group, &reports);
  const SplitMisfit* const misfit = misfit_in_the_way(misfits, group, step);
  const size_t disks = map::disk_count_of(map, group);
  json.begin_object().put("name", group.template_name);
  json.put_number("diskSets", group.set_count).put_number("goal", step.goal);
  json.put_boolean("automatic", map::splits_by_itself(group)).put_number("disks", disks);
  json.put_number("copiesPerDisk", disks == 0 ? 0 : size_t{group.set_count} * group.copies / disks);
  json.put("waitsFor", misfit != nullptr ? misfit->why : step.waits_for).end_object();
}

Reply disk_sets_list(Context& context) {
  SP_AWAIT(const Reports reports, context.reports());
  const map::Map& map = context.map();
  Json json;
  json.begin_array();
  for (const auto& [name, row] : map.templates)
    put_disk_sets(json, map, map.groups.at(row.group), reports,
                  context.core().shared<SplitMisfits>());
  co_return json.end_array().take();
}

Reply template_split(Context& context, SpTemplateSplit request, Fields& faults) {
  SP_TRY(const map::Template* row, template_named(context, request.name));
  if (faults.has("diskSets") == request.automatic)
    faults.fault("give either diskSets, or automatic: true");
  SP_CHECK(faults.finish());
  return context.commit_and_confirm(
      map::WantSets{row->group, request.disk_sets.value_or(map::sets_by_disks)});
}

}  // namespace

CallRows disk_set_calls() {
  return {{{"GET", "SpTemplatesDiskSets",
            "Report how many disk sets each template has, and how many it is to have.",
            needs(Role::viewer)},
           disk_sets_list},
          template_split};
}

}  // namespace sp::mgmt
