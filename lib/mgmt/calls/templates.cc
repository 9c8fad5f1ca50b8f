// Calls about templates.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/lists.h"
#include "api/calls/templates.h"
#include "cluster/map/copy_count.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/first_sets.h"
#include "cluster/map/rooms.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/calls/erasure.h"
#include "mgmt/planning/erasure.h"
#include "mgmt/planning/policy.h"
#include "mgmt/planning/room.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/space_check.h"

namespace sp::mgmt {

namespace {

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
  json.put_number("minCopies", row.min_copies);
  if (map::is_getting_copies(row)) json.put_number("minCopiesNext", row.min_copies_next);
  put_erasure(json, map, row.group, nullptr);
  json.end_object();
}

void apply_template_settings(const TemplateSettings& settings, const map::Map& map,
                             map::Template& row, Fields& faults) {
  const auto place = [&](const char* key, const std::string& group, std::string& into) {
    if (group.empty()) return;
    if (!map.placement_groups.contains(group))
      faults.missing(fmt::format("{}: placement group '{}' does not exist", key, group));
    into = group;
  };
  place("placeAll", settings.place_all, row.place_all);
  place("placeTail", settings.place_tail.value_or(""), row.place_tail);
  place("placeHead", settings.place_head.value_or(""), row.place_head);
  if (row.group == 0 && map.placement_groups.contains(row.place_all) &&
      map::why_not_in_rooms(map, row).empty())
    row.copies = limits::copies_in_rooms;
  const auto copies = static_cast<uint8_t>(settings.copies.value_or(row.copies));
  std::optional<uint8_t> min_copies;
  if (const auto count = faults.number("minCopies", 1, copies))
    min_copies = static_cast<uint8_t>(*count);
  if (row.group != 0) {
    row = map::with_copies(map, row, copies, min_copies);
  } else {
    row.copies = copies;
    row.min_copies = min_copies.value_or(std::min<uint8_t>(copies, 2));
  }
  row.size_bytes = settings.size_bytes.value_or(row.size_bytes);
  row.limits = settings.limits.on(row.limits);
  if (const Status bursts = settings.limits.check_bursts(row.limits); !bursts.ok())
    faults.fault(bursts.error().message());
  if (settings.erasure) check_has_scheme(map, row, *settings.erasure, faults);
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
                const DiskUsage& usage, const DiskUsage& promised, const Usage& stored,
                const Codings& codings) {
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
  return a.copies == b.copies && a.place_all == b.place_all && a.place_tail == b.place_tail &&
         a.place_head == b.place_head;
}

Rearrangement placed_as(const map::Map& map, const map::Template& row) {
  return placed_after(map, {row.place_all}, [&row](map::Map& then) {
    then.templates = {{row.name, row}};
    if (then.groups.contains(row.group)) then.groups.at(row.group).copies = row.copies;
  });
}

SpaceCheck check_of_placing(const std::string& name, map::Template row, bool force) {
  row.name = name;
  const auto judge = [row](Forecast& forecast, const map::Map& map) -> Status {
    if (!map.templates.contains(row.name)) return {};
    return forecast.check(placed_as(map, row));
  };
  return {fmt::format("the data of template '{}' cannot go there", name), judge, force};
}

// The beacons ask the same. Here it comes before the checks that would give a less exact reason.
Status check_fits_rooms(const map::Map& map, const map::Template& row) {
  const std::string why = map::spans_rooms(row.copies) ? map::why_not_in_rooms(map, row) : "";
  if (why.empty()) return {};
  return Error(Code::refused, fmt::format("template '{}': {}", row.name, why));
}

Status check_copies(const map::Map& map, const map::Template& before, map::Template after,
                    const VolumeTemplateUpdate& request) {
  const auto refusal = [&](const std::string& why) {
    return Error(Code::refused, fmt::format("template '{}' cannot go from {} to {} copies: {}",
                                            before.name, before.copies, after.copies, why));
  };
  if (const std::string why = map::why_not_copies(map, before, after.copies); !why.empty())
    return refusal(why);
  if (after.copies < before.copies) {
    if (request.drop_copies) return {};
    return refusal(
        "that deletes copies, and a damaged block may then have no intact one. Run "
        "'sp-scrub start --wait', then confirm with --yes (API: dropCopies)");
  }
  after.name = before.name;
  const auto is_spread = [&](const auto& set) {
    return set.second.size() == after.copies && !map::is_crowded(map, set.second);
  };
  if (request.force || std::ranges::all_of(placed_as(map, after).sets, is_spread)) return {};
  return refusal(
      fmt::format("they would not be on different {}; add such disks to its placement "
                  "groups first, or use force",
                  map::are_drives_fault_sets(map) ? "drives" : "nodes and fault sets"));
}

// What the caller may not expect of the changed copies.
void note_copies(Context& context, const map::Template& before, const map::Template& after) {
  if (after.min_copies_next > after.min_copies && after != before)
    context.note(
        fmt::format("the minimum for a write rises from {} to {} copies when all {} are "
                    "complete; 'sp-status --wait healthy' waits for that",
                    after.min_copies, after.min_copies_next, after.copies));
  if (map::spans_rooms(before.copies) && !map::spans_rooms(after.copies))
    context.note("with fewer than four copies, the loss of a room stops the volumes");
  if (after.copies < before.copies && after.copies > 1 && after.min_copies == after.copies)
    context.note(
        fmt::format("writes need all {} copies, so they wait while a server is stopped; "
                    "--min-copies {} lets them go on",
                    after.copies, after.copies - 1));
}

Reply templates_list(Context& context) {
  Json json;
  json.begin_array();
  for (const auto& [name, row] : context.map().templates)
    if (sees_template(context.map(), context.caller(), name))
      put_template(json, context.map(), row);
  json.end_array();
  return json.take();
}

Reply templates_status(Context& context, VolumeTemplatesStatus) {
  SP_AWAIT(const Reports reports, context.reports());
  SP_AWAIT_VALUE(const Usage stored, context.count_usage());
  const DiskUsage usage = disk_usage(reports);
  const Forecast forecast(context.map(), reports, &stored);
  const Codings& codings = forecast.codings();
  const DiskUsage promised = after_undoing(context.map(), codings, forecast.with_all_copies(), 0);
  Json json;
  json.begin_array();
  for (const auto& [name, row] : context.map().templates)
    if (sees_template(context.map(), context.caller(), name))
      put_status(json, context, row, usage, promised, stored, codings);
  json.end_array();
  co_return json.take();
}

Reply template_describe(Context& context) {
  SP_TRY(const map::Template* row, template_named(context, context.argument(0)));
  Json json;
  put_template(json, context.map(), *row);
  return json.take();
}

// After a wait, so the template may be gone.
Reply code_template(Context& context, const std::string& name, const ErasureSettings& wanted,
                    bool force) {
  SP_TRY(const map::Template* const row, template_named(context, name));
  return set_erasure(context, row->group, wanted, force);
}

Reply template_create(Context& context, VolumeTemplateCreate request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  map::PutTemplate put;
  put.row.name = request.name;
  put.set_count = request.disk_sets;
  apply_template_settings(request.settings, context.map(), put.row, faults);
  if (context.careful()) check_guarantee(faults, request.settings.limits, put.row.limits);
  SP_CO_CHECK(faults.finish());
  SP_AWAIT_CHECK(context.commit_and_confirm(put));
  if (!request.settings.erasure) co_return context.ok();
  SP_AWAIT_VALUE(auto coded,
                 code_template(context, request.name, *request.settings.erasure, false));
  if (coded.ok()) co_return coded;
  const Code code = coded.error().code();
  if (code == Code::refused || code == Code::invalid) {
    SP_AWAIT(const auto undone, context.try_propose(map::DeleteTemplate{request.name}));
    if (!undone.refusal)
      co_return Error(coded.error()).with(fmt::format("template {} is not created", request.name));
  }
  co_return context.explain(
      Error(coded.error()).with(fmt::format("template {} created, but its scheme", request.name)));
}

Reply existing_template(Context& context, VolumeTemplateCreate request, Fields& faults) {
  const map::Map& map = context.map();
  const auto found = map.templates.find(request.name);
  if (found == map.templates.end()) return nothing_exists;
  map::Template asked = found->second;
  apply_template_settings(request.settings, map, asked, faults);
  SP_CHECK(faults.finish());
  Differences differences;
  differences.add_rows(found->second, asked, [&map](Json& json, const map::Template& row) {
    put_template(json, map, row);
  });
  if (request.settings.erasure)
    compare_erasure(map, asked.group, *request.settings.erasure, differences);
  const map::AllocationGroup& group = map.groups.at(asked.group);
  if (request.disk_sets != 0 && request.disk_sets != group.sets_wanted)
    differences.add("diskSets", std::to_string(group.set_count), std::to_string(request.disk_sets));
  return differences.verdict(fmt::format("template '{}'", asked.name), context.ok());
}

Reply template_update(Context& context, VolumeTemplateUpdate request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const map::Template* found, template_named(context, request.name));
  const map::Template before = *found;
  map::Template after = before;
  after.name = request.rename.value_or(before.name);
  apply_template_settings(request.settings, context.map(), after, faults);
  if (context.careful()) check_guarantee(faults, request.settings.limits, after.limits);
  // Placement always follows the template.
  const bool alone = faults.object().members().size() == 1 && !context.careful();
  const bool limit_volumes = request.propagate && (!request.settings.limits.empty() || alone);
  SP_CO_CHECK(faults.finish());
  if (!is_placed_alike(before, after)) SP_CO_CHECK(check_fits_rooms(context.map(), after));
  if (after.copies != before.copies)
    SP_CO_CHECK(check_copies(context.map(), before, after, request));
  if (!is_placed_alike(before, after))
    SP_AWAIT_CHECK(check_space(context, check_of_placing(before.name, after, request.force)));
  note_copies(context, before, after);
  // A service that was replaced may still get its change agreed, after one that its successor
  // made: what that one set must not be put back.
  const map::ChangeTemplate change{before, after};
  if (limit_volumes) {
    SP_AWAIT_CHECK(context.propose(change));
    SP_AWAIT_CHECK(context.commit_and_confirm(map::LimitVolumes{after.name}));
  } else {
    SP_AWAIT_CHECK(context.commit_and_confirm(change));
  }
  if (!request.settings.erasure) co_return context.ok();
  SP_AWAIT_VALUE(auto coded,
                 code_template(context, after.name, *request.settings.erasure, request.force));
  if (coded.ok()) co_return coded;
  co_return context.explain(
      Error(coded.error())
          .with(fmt::format("template {} updated, but not its erasure coding", before.name)));
}

Reply template_delete(Context& context) {
  SP_TRY(const map::Template* row, template_named(context, context.argument(0)));
  return context.commit(map::DeleteTemplate{row->name});
}

}  // namespace

CallRows template_calls() {
  return {
      {{"GET", "VolumeTemplatesList", "List the templates.", needs(Role::viewer, Scope::tenants)},
       templates_list},
      templates_status,
      {{"GET", "VolumeTemplateDescribe/{template}", "Describe one template.",
        needs(Role::viewer, Scope::tenants)},
       template_describe},
      Call(template_create).or_existing(existing_template),
      template_update,
      {{"POST", "VolumeTemplateDelete/{template}", "Delete a template.", needs(Role::operator_)},
       template_delete}};
}

}  // namespace sp::mgmt
