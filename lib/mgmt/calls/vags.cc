// Calls about volume allocation groups: the disk sets of a template, by the number of their group.
#include <fmt/format.h>

#include "api/fields.h"
#include "mgmt/calls.h"
#include "mgmt/moving.h"
#include "mgmt/views.h"
#include "platform/base/units.h"

namespace sp::api {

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
Result<const map::AllocationGroup*> wanted_vag(Context& context, const map::Volume& volume) {
  const map::Map& map = context.map();
  Fields fields(context.json());
  fields.require("vagId");
  fields.boolean("force");
  SP_CHECK(fields.finish());
  const std::string id = context.json()["vagId"].text_or_empty();
  if (id != "parent") return find_vag(map, id);
  if (!Parents(map, nullptr, volume.id).of(volume.id).empty()) return &map.groups.at(volume.group);
  return Error(Code::invalid, fmt::format("vagId: '{}' has no parent", shown_name(map, volume)));
}

void vag_list(const ContextPtr& context) {
  const map::Map& map = context->map();
  const auto found = find_vag(map, context->argument(0));
  if (!found.ok()) return context->fail(found.error());
  const map::AllocationGroup& group = **found;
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
  context->reply(json.key("overrides").begin_object().end_object().end_object().take());
}

void vag_update(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("vagId");
  fields.require("targetsCount");
  const auto count = fields.number("targetsCount", 1, UINT32_MAX);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto group = find_vag(context->map(), context->json()["vagId"].text_or_empty());
  if (!group.ok()) return context->fail(group.error());
  if ((*group)->set_count == count) return context->reply_ok();
  context->fail(names::not_supported,
                fmt::format("template '{}' has {} disk sets, which this call does not change: "
                            "SpTemplateSplit gives it more",
                            (*group)->template_name, (*group)->set_count));
}

void volume_update_vag(const ContextPtr& context) {
  const auto volume = context->volume(context->argument(0));
  if (!volume.ok()) return context->fail(volume.error());
  const auto group = wanted_vag(*context, **volume);
  if (!group.ok()) return context->fail(group.error());
  send_to_template(context, (*volume)->id, (*group)->template_name,
                   context->json()["force"].boolean_or_false());
}

void snapshot_update_vag(const ContextPtr& context) {
  const auto snapshot = context->snapshot(context->argument(0));
  if (!snapshot.ok()) return context->fail(snapshot.error());
  const auto group = wanted_vag(*context, **snapshot);
  if (!group.ok()) return context->fail(group.error());
  if ((*group)->id == (*snapshot)->group) return context->reply_ok();
  context->fail(names::not_supported,
                "a snapshot stays on the disk sets where it was taken: make a volume of it in the "
                "other template (VolumeCreate)");
}

}  // namespace

CallRows vag_calls() {
  static constexpr Call rows[] = {
      {"GET", "VagList/{vag}", vag_list,
       "List the disk sets of a template, which are the groups of disks that hold the copies of "
       "its data.",
       needs(Role::viewer)},
      {"POST", "VagUpdate", vag_update, "Check that a template has a given number of disk sets.",
       needs(Role::operator_)},
      {"POST", "VolumeUpdateVag/{volume}", volume_update_vag,
       "Move a volume to the template that the argument vagId identifies.", needs(Role::volumes)},
      {"POST", "SnapshotUpdateVag/{snapshot}", snapshot_update_vag,
       "Check that a snapshot is in a given template.", needs(Role::volumes)},
  };
  return rows;
}

}  // namespace sp::api
