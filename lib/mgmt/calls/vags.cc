// Calls about volume allocation groups: the disk sets of a template, by the number of their group.
#include <fmt/format.h>

#include "api/calls/volumes.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/moving.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

Result<const map::AllocationGroup*> find_vag(const map::Map& map, const std::string& text) {
  const auto number = parse_number(text, UINT64_MAX);
  if (!number.ok()) return Error(number.error()).with("vagId");
  const auto found = map.groups.find(static_cast<GroupId>(*number));
  if (found != map.groups.end() && found->first == *number) return &found->second;
  return Error(Code::not_found,
               fmt::format("allocation group {} does not exist: VolumesList has the vagId of each "
                           "volume",
                           *number));
}

// The group that the request wants this volume or snapshot in. It is in that of its parent always.
Result<const map::AllocationGroup*> wanted_vag(const Context& context, const map::Volume& volume,
                                               const Value& vag_id) {
  const map::Map& map = context.map();
  const std::string id = vag_id.text_or_empty();
  if (id != "parent") return find_vag(map, id);
  if (!Parents(map, context.index()).of(volume.id).empty()) return &map.groups.at(volume.group);
  return Error(Code::invalid, fmt::format("vagId: '{}' has no parent", shown_name(map, volume)));
}

Reply vag_list(Context& context) {
  const map::Map& map = context.map();
  SP_TRY(const auto* const found, find_vag(map, context.argument(0)));
  const map::AllocationGroup& group = *found;
  const map::Template& row = map.templates.at(group.template_name);
  Json json;
  const auto put_sets = [&](const char* name, std::vector<DiskId> map::DiskSet::*disks) {
    json.key(name).begin_array();
    for (auto at = map.sets.lower_bound({group.id, 0});
         at != map.sets.end() && at->first.group == group.id; ++at) {
      json.begin_array();
      for (const DiskId disk : at->second.*disks) json.number(disk);
      json.end_array();
    }
    json.end_array();
  };
  json.begin_object().put_number("name", group.id).put("templateName", row.name);
  json.put("placeAll", row.place_all).put("placeHead", policy_group(row.place_head, row));
  json.put("placeTail", policy_group(row.place_tail, row)).put_number("replication", group.copies);
  json.put_boolean("diskSetsConstraintsViolated", !group.warning.empty());
  put_sets("chains", &map::DiskSet::acting);
  put_sets("targetDiskSets", &map::DiskSet::target);
  return json.key("overrides").begin_object().end_object().end_object().take();
}

Reply vag_update(Context& context, VagUpdate request) {
  SP_TRY(const auto* const group, find_vag(context.map(), request.vag_id.text_or_empty()));
  if (group->set_count == request.set_count) return context.ok();
  return error_named(names::not_supported,
                     fmt::format("template '{}' has {} disk sets, which this call does not change: "
                                 "SpTemplateSplit gives it more",
                                 group->template_name, group->set_count));
}

Reply volume_update_vag(Context& context, VolumeUpdateVag request, Fields& faults) {
  SP_TRY(const map::Volume* const volume, context.volume(request.name));
  SP_CHECK(faults.finish());
  SP_TRY(const auto* const group, wanted_vag(context, *volume, request.vag_id));
  return send_to_template(context, volume->id, group->template_name, request.force);
}

Reply snapshot_update_vag(Context& context, SnapshotUpdateVag request, Fields& faults) {
  SP_TRY(const map::Volume* const snapshot, context.snapshot(request.name));
  SP_CHECK(faults.finish());
  SP_TRY(const auto* const group, wanted_vag(context, *snapshot, request.vag_id));
  if (group->id == snapshot->group) return context.ok();
  return error_named(
      names::not_supported,
      "a snapshot stays on the disk sets where it was taken: make a volume of it in the "
      "other template (VolumeCreate)");
}

}  // namespace

CallRows vag_calls() {
  return {
      {{"GET", "VagList/{vag}",
        "List the disk sets of a template, which are the groups of disks that hold the copies of "
        "its data.",
        needs(Role::viewer)},
       vag_list},
      vag_update,
      volume_update_vag,
      snapshot_update_vag};
}

}  // namespace sp::mgmt
