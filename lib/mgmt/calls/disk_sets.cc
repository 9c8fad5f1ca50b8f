// The calls that show and set the number of disk sets of templates.
#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/split_rules.h"
#include "mgmt/calls.h"
#include "mgmt/split_plan.h"

namespace sp::api {

namespace {

void put_disk_sets(Json& json, const map::Map& map, const map::AllocationGroup& group,
                   const std::vector<member::ServiceReport>& reports, const SplitMisfits& misfits) {
  const SplitStep step = next_split(map, group, &reports);
  const SplitMisfit* const misfit = misfit_in_the_way(misfits, group, step);
  const size_t disks = map::disk_count_of(map, group);
  json.begin_object().put("name", group.template_name);
  json.put_number("diskSets", group.set_count).put_number("goal", step.goal);
  json.put_boolean("automatic", map::splits_by_itself(group)).put_number("disks", disks);
  json.put_number("copiesPerDisk", disks == 0 ? 0 : size_t{group.set_count} * group.copies / disks);
  json.put("waitsFor", misfit != nullptr ? misfit->why : step.waits_for).end_object();
}

void disk_sets_list(const ContextPtr& context) {
  context->reports([context](const Context::Reports& reports) {
    if (!reports.ok()) return context->fail(reports.error());
    const map::Map& map = context->map();
    Json json;
    json.begin_array();
    for (const auto& [name, row] : map.templates)
      put_disk_sets(json, map, map.groups.at(row.group), *reports, context->core().split_misfits);
    context->reply(json.end_array().take());
  });
}

void template_split(const ContextPtr& context) {
  const map::Map& map = context->map();
  const auto row = map.templates.find(context->argument(0));
  if (row == map.templates.end())
    return context->fail(names::does_not_exist, fmt::format("template '{}' does not exist",
                                                            context->argument(0).substr(0, 200)));
  Fields fields(context->json());
  const auto count = fields.number("diskSets", 1, limits::sets_per_group_max);
  const bool automatic = fields.boolean("automatic").value_or(false);
  if (fields.has("diskSets") == automatic) fields.fault("give either diskSets, or automatic: true");
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command_and_confirm(
      map::WantSets{row->second.group, static_cast<uint32_t>(count.value_or(map::sets_by_disks))});
}

}  // namespace

CallRows disk_set_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpTemplatesDiskSets", disk_sets_list,
       "Report how many disk sets each template has, and how many it is to have.",
       needs(Role::viewer)},
      {"POST", "SpTemplateSplit/{template}", template_split,
       "Set the number of disk sets that a template is to have; see sp-splitting(7).",
       needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
