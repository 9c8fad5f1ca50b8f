// Calls about templates.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/first_sets.h"
#include "mgmt/calls.h"
#include "mgmt/erasure.h"
#include "mgmt/policy.h"
#include "mgmt/room.h"
#include "mgmt/scope.h"
#include "mgmt/space_check.h"
#include "mgmt/views.h"

namespace sp::api {

namespace {

const map::Template* template_argument(Context& context) {
  const auto at = context.map().templates.find(context.argument(0));
  if (at != context.map().templates.end() &&
      sees_template(context.map(), context.caller(), at->first))
    return &at->second;
  context.fail(names::does_not_exist,
               fmt::format("template '{}' does not exist", context.argument(0).substr(0, 200)));
  return nullptr;
}

void put_template(Json& json, const map::Map& map, const map::Template& row) {
  json.begin_object();
  put_limits(json, row.limits);
  json.put("name", row.name).put("parentName", "").put("placeAll", row.place_all);
  json.put("placeHead", policy_group(row.place_head, row))
      .put("placeTail", policy_group(row.place_tail, row))
      .put_number("replication", row.copies);
  if (row.size_bytes == 0)
    json.put("size", "-");
  else
    json.put_number("size", row.size_bytes);
  put_erasure(json, map, row.group, nullptr);
  json.end_object();
}

// The members that creating and updating share, into `row`.
void read_policy(Fields& fields, const map::Map& map, map::Template& row) {
  for (auto& [key, place] : {std::pair<const char*, std::string*>{"placeAll", &row.place_all},
                             {"placeTail", &row.place_tail},
                             {"placeHead", &row.place_head}}) {
    auto name = fields.name(key, NameKind::placement_group);
    if (!name) continue;
    if (map.placement_groups.count(*name) == 0)
      fields.missing(fmt::format("{}: placement group '{}' does not exist", key, *name));
    *place = *name;
  }
  const uint8_t copies_before = row.copies;
  row.copies = static_cast<uint8_t>(
      fields.number("replication", 1, limits::copies_max).value_or(row.copies));
  if (row.copies != copies_before) row.min_copies = std::min<uint8_t>(row.copies, 2);
  row.min_copies =
      static_cast<uint8_t>(fields.number("minCopies", 1, row.copies).value_or(row.min_copies));
  row.size_bytes = fields.size("size").value_or(row.size_bytes);
  row.limits = LimitsWish(fields).on(row.limits);
  if (fields.boolean("reuseServer").value_or(false))
    fields.fault("reuseServer: copies are never put on one server on purpose; leave it out");
  if (!fields.tags("tags").empty()) fields.fault("tags: templates have none; tag volumes");
  if (!fields.text("parent").value_or("").empty())
    fields.fault("parent: a template cannot name a snapshot yet");
}

// Bytes of all disks of a placement group, as their servers report them.
Room space_of(const map::Map& map, std::string_view group, const DiskUsage& usage) {
  Room space;
  const auto row = map.placement_groups.find(std::string(group));
  if (row == map.placement_groups.end()) return space;
  for (const DiskId id : row->second.disks) {
    const auto disk = map.disks.find(id);
    if (disk == map.disks.end() || !map.disk_serves(id)) continue;
    const auto used = usage.find(id);
    const uint64_t taken = used == usage.end() ? 0 : used->second.blocks_used * limits::block_bytes;
    space.capacity += disk->second.capacity_bytes;
    space.free += disk->second.capacity_bytes - std::min(taken, disk->second.capacity_bytes);
  }
  return space;
}

void put_status(Json& json, const Context& context, const map::Template& row,
                const DiskUsage& usage, const Usage& stored, const Codings& codings) {
  const map::Map& map = context.map();
  const std::pair<const char*, std::string_view> places[] = {
      {"PlaceAll", row.place_all},
      {"PlaceHead", policy_group(row.place_head, row)},
      {"PlaceTail", policy_group(row.place_tail, row)}};
  uint64_t volumes = 0, snapshots = 0, size = 0;
  for (const auto& [id, volume] : map.volumes) {
    if (volume.template_name != row.name || map::is_in_trash(map, id) || !context.sees(id))
      continue;
    ++(map::is_snapshot(map, id) ? snapshots : volumes);
    if (!map::is_snapshot(map, id)) size += volume.size_bytes;
  }
  json.begin_object().put("name", row.name);
  for (const auto& [suffix, group] : places) {
    const Room space = space_of(map, group, usage);
    json.put_number(std::string("available") + suffix, space.free)
        .put_number(std::string("capacity") + suffix, space.capacity);
    json.put(std::string("place") + suffix[5] + std::string(suffix + 6), group);
  }
  uint64_t bytes = 0;
  for (const auto& [id, group] : map.groups) {
    const auto held = stored.groups.find(id);
    if (group.template_name == row.name && held != stored.groups.end()) bytes += held->second;
  }
  const auto coding = codings.find(row.group);
  const CodedFigures* const coded = coding == codings.end() ? nullptr : &coding->second;
  const DiskUsage promised = after_undoing(map, codings, usage, 0);
  const auto put_room = [&](std::string_view group) {
    // New data take three copies, whatever becomes of them; what is coded has made room for more.
    Room room = room_for(map, row, group, promised);
    if (coded != nullptr) room.capacity = std::max(room.capacity, bytes + room.free);
    json.put_number("capacity", room.capacity).put_number("free", room.free);
    // Room beside what is free, which drivers may add to it: there is none.
    json.key("internal").raw(R"({"u1":0,"u2":0,"u3":0})");
  };
  json.key("stored").begin_object();
  put_room("");
  for (const auto& [suffix, group] : places) {
    json.key(std::string("place") + suffix[5] + std::string(suffix + 6)).begin_object();
    put_room(group);
    json.end_object();
  }
  json.end_object();
  json.put_number("onDiskSize", bytes_on_disks(map, row.group, bytes, coded))
      .put_number("storedSize", bytes)
      .put_number("removingSnapshotsCount", 0)
      .put_number("snapshotsCount", snapshots);
  json.put_number("replication", row.copies)
      .put_number("size", row.size_bytes)
      .put_number("totalSize", size);
  json.put_number("volumesCount", volumes).put_number("volumesSize", size);
  put_erasure(json, map, row.group, coded);
  json.end_object();
}

bool is_placed_alike(const map::Template& a, const map::Template& b) {
  return a.place_all == b.place_all && a.place_tail == b.place_tail && a.place_head == b.place_head;
}

SpaceCheck check_of_placing(const std::string& name, map::Template row, bool force) {
  row.name = name;
  const auto judge = [row](Forecast& forecast, const map::Map& map) -> Status {
    if (!map.templates.contains(row.name)) return {};
    const auto edit = [&row](map::Map& then) { then.templates = {{row.name, row}}; };
    return forecast.check(placed_after(map, {row.place_all}, edit));
  };
  return {fmt::format("the data of template '{}' cannot go there", name), judge, force};
}

void templates_list(const ContextPtr& context) {
  Json json;
  json.begin_array();
  for (const auto& [name, row] : context->map().templates)
    if (sees_template(context->map(), context->caller(), name))
      put_template(json, context->map(), row);
  json.end_array();
  context->reply(json.take());
}

void templates_status(const ContextPtr& context) {
  context->reports([context](Context::Reports reports) {
    if (!reports.ok()) return context->fail(reports.error());
    context->count_usage([context, reports = std::move(reports).value()](const Usage& stored) {
      const DiskUsage usage = disk_usage(reports);
      const Codings codings = codings_of(context->map(), reports);
      Json json;
      json.begin_array();
      for (const auto& [name, row] : context->map().templates)
        if (sees_template(context->map(), context->caller(), name))
          put_status(json, *context, row, usage, stored, codings);
      json.end_array();
      context->reply(json.take());
    });
  });
}

void template_describe(const ContextPtr& context) {
  const map::Template* row = template_argument(*context);
  if (row == nullptr) return;
  Json json;
  put_template(json, context->map(), *row);
  context->reply(json.take());
}

void template_create(const ContextPtr& context) {
  context->in_turn([context] {
    map::PutTemplate put;
    put.create = true;
    Fields fields(context->json());
    fields.require("name");
    fields.require("placeAll");
    put.row.name = fields.name("name", NameKind::template_).value_or("");
    // Left out: the number follows the number of disks.
    put.set_count =
        static_cast<uint32_t>(fields.number("diskSets", 1, limits::sets_per_group_max).value_or(0));
    read_policy(fields, context->map(), put.row);
    if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
    // The beacons check this too, but only from feature level 9 on.
    const Status placed = map::check_first_placement(context->map(), put.row);
    if (!placed.ok() && !context->map().templates.contains(put.row.name))
      return context->fail(placed.error());
    context->command_and_confirm(put);
  });
}

void template_update(const ContextPtr& context) {
  context->in_turn([context] {
    const map::Template* row = template_argument(*context);
    if (row == nullptr) return;
    map::PutTemplate put;
    put.create = false;
    put.row = *row;
    put.name_before = row->name;
    Fields fields(context->json());
    if (auto rename = fields.name("rename", NameKind::template_)) put.row.name = *rename;
    read_policy(fields, context->map(), put.row);
    const bool propagate = fields.boolean("propagate").value_or(false);
    // Placement always follows the template.
    const bool limits = fields.has("iops") || fields.has("bw") || fields.has("limitType") ||
                        fields.has("guaranteedIops");
    const bool alone = context->json().members().size() == 1 && !context->careful();
    const bool limit_volumes = propagate && (limits || alone);
    const uint32_t level = context->map().cluster.feature_level;
    if (limit_volumes && level < map::level_of_moves)
      fields.fault(
          fmt::format("propagate: limits of all volumes of a template need feature level "
                      "{}; this cluster has {}",
                      map::level_of_moves, level));
    if (put.row.copies != row->copies)
      fields.fault(
          "replication of a template that has disk sets cannot change; create another template");
    const bool force = read_force(fields);
    if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
    // A service that was replaced may still get its change agreed, after one that its successor
    // made: what that one set must not be put back.
    const auto propose = [context, put, read = *row, limit_volumes, level] {
      if (limit_volumes)
        context->command(map::ChangeTemplate{read, put.row}, [context, put](uint64_t) {
          context->command_and_confirm(map::LimitVolumes{put.row.name});
        });
      else if (level >= 2)
        context->command_and_confirm(map::ChangeTemplate{read, put.row});
      else
        context->command_and_confirm(put);
    };
    if (is_placed_alike(*row, put.row)) return propose();
    check_space(context, check_of_placing(row->name, put.row, force), propose);
  });
}

void template_delete(const ContextPtr& context) {
  const map::Template* row = template_argument(*context);
  if (row == nullptr) return;
  context->command(map::DeleteTemplate{row->name}, [context](uint64_t) { context->reply_ok(); });
}

}  // namespace

CallRows template_calls() {
  static constexpr Call rows[] = {
      {"GET", "VolumeTemplatesList", templates_list, "List the templates.",
       needs(Role::viewer, Scope::tenants)},
      {"GET", "VolumeTemplatesStatus", templates_status,
       "Report the volumes and the space of each template.", needs(Role::viewer, Scope::platforms)},
      {"GET", "VolumeTemplateDescribe/{template}", template_describe, "Describe one template.",
       needs(Role::viewer, Scope::tenants)},
      {"POST", "VolumeTemplateCreate", template_create, "Create a template.",
       needs(Role::operator_)},
      {"POST", "VolumeTemplateUpdate/{template}", template_update, "Change a template.",
       needs(Role::operator_)},
      {"POST", "VolumeTemplateDelete/{template}", template_delete, "Delete a template.",
       needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
