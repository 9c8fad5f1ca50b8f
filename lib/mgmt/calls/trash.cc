// Calls that delete volumes and snapshots, list what was deleted, and bring it back.
#include "mgmt/calls/trash.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/snapshots.h"
#include "api/calls/volumes.h"
#include "backup/sites/dr_ledger.h"
#include "cluster/map/busy.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/target_rules.h"
#include "cluster/map/volume_guards.h"
#include "mgmt/calls/machine_checks.h"
#include "mgmt/planning/holdings.h"
#include "mgmt/planning/trash_room.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/in_use.h"
#include "mgmt/requests/moving.h"
#include "mgmt/requests/permits.h"
#include "mgmt/requests/reassign.h"
#include "mgmt/requests/safeguard_log.h"

namespace sp::mgmt {

namespace {

constexpr uint32_t forced_detaches_max = 3;  // for one deletion

std::string text_of(const map::Map& map, VolumeId id, const std::string& name) {
  return name.empty() ? "~" + global_id(map, id) : name;
}

void log_trash_event(Context& context, const char* what, const std::string& name) {
  const std::string from = context.from().empty() ? "here" : context.from();
  context.host().log.info(what, {{"name", name}, {"from", from}});
}

void put_deleted(Json& json, const map::Map& map, const map::Trashed& row, const Usage& usage,
                 const Holdings& holdings) {
  const map::Volume& volume = map.volumes.at(row.volume);
  const auto seconds = [](int64_t ms) {
    return static_cast<uint64_t>(std::max<int64_t>(ms, 0)) / 1000;
  };
  json.begin_object().put("name", text_of(map, row.volume, row.name));
  json.put("globalId", global_id(map, row.volume));
  json.put_boolean("snapshot", map::is_snapshot(map, row.volume));
  json.put_number("size", volume.size_bytes).put("templateName", volume.template_name);
  if (!volume.tenant.empty()) json.put("tenant", volume.tenant);
  json.put_number("deletedTimestamp", seconds(row.deleted_ms));
  if (row.due_ms != 0) json.put_number("keptUntil", seconds(row.due_ms));
  if (usage.missing.empty())
    json.put_number("spaceUsed", freed_without(usage, row.volume))
        .put_number("storedSize", holdings.of(row.volume).stored);
  json.key("tags").begin_object();
  for (const auto& [name, value] : volume.tags) json.put(name, value);
  json.end_object().end_object();
}

enum class Kind { volume, snapshot, any };

// By the name that it had, or "~GLOBALID". Code::refused when several had it.
Result<const map::Trashed*> find_deleted(const Context& context, std::string_view name, Kind kind) {
  const map::Map& map = context.map();
  const map::Trashed* found = nullptr;
  std::string ids;
  size_t count = 0;
  for (const auto& [id, row] : map.trash) {
    const std::string own = "~" + global_id(map, id);
    const bool snapshot = map::is_snapshot(map, id);
    if (kind != Kind::any && snapshot != (kind == Kind::snapshot)) continue;
    if (own != name && (row.name != name || name.empty())) continue;
    if (!context.sees(id)) continue;
    found = &row;
    if (++count <= 8) ids += (ids.empty() ? "" : ", ") + own;
    if (count == 9) ids += " and more";
  }
  if (count == 1) return found;
  const std::string_view what = kind == Kind::snapshot ? "snapshot" : "volume";
  if (count > 1)
    return Error(Code::refused,
                 fmt::format("{} that were deleted had the name '{}': name one by its id, {}",
                             count, name.substr(0, 200), ids));
  return Error(Code::not_found,
               fmt::format("no deleted {} '{}' can be restored: it was deleted permanently, its "
                           "time is over, or its space was needed{}",
                           what, name.substr(0, 200),
                           map::directory_members(map).empty()
                               ? ""
                               : ". If it was in another member, name that with --in"));
}

// For a name that is not in the trash. The caller may have undeleted it before.
Status check_is_not_alive(Context& context, const std::string& name, Kind kind) {
  const map::Map& map = context.map();
  const map::Volume* const row = find_any_row(map, context.volume_names(), name);
  if (row == nullptr || !is_shown(map, row->id) || !context.sees(row->id)) return {};
  const bool snapshot = map::is_snapshot(map, row->id);
  if (kind != Kind::any && snapshot != (kind == Kind::snapshot)) return {};
  return Error(Code::not_found,
               fmt::format("'{}' is not in the trash: it exists, as {} '{}'", name,
                           snapshot ? "snapshot" : "volume", shown_name(map, *row)));
}

// A plan that is removed does not reach into the trash. Nothing would ever open its gate again.
map::UpdateVolume removal_of_old_gates(const map::Map& map, VolumeId id) {
  map::UpdateVolume update{.volume = id};
  const auto volume = map.volumes.find(id);
  if (volume == map.volumes.end()) return update;
  const auto plans = map.buckets.find(sites::dr_bucket);
  for (const auto& [key, value] : volume->second.tags) {
    if (!key.starts_with(map::gate_tag_prefix)) continue;
    const std::string plan = "plan." + key.substr(map::gate_tag_prefix.size());
    if (plans == map.buckets.end() || !plans->second.pairs.contains(plan)) update.tags[key] = "";
  }
  return update;
}

Reply volume_undelete(Context& context, SpVolumeUndelete request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  Kind kind = Kind::any;
  if (request.snapshot) kind = *request.snapshot ? Kind::snapshot : Kind::volume;
  const auto found = find_deleted(context, request.volume, kind);
  const bool is_snapshot = found.ok() && map::is_snapshot(context.map(), (*found)->volume);
  if (request.name) faults.name("name", is_snapshot ? NameKind::snapshot : NameKind::volume);
  SP_CO_CHECK(faults.finish());
  if (!found.ok() && found.error().code() == Code::not_found)
    SP_CO_CHECK(check_is_not_alive(context, request.volume, kind));
  SP_CO_CHECK(found);
  const VolumeId id = (*found)->volume;
  const std::string old_name = text_of(context.map(), id, (*found)->name);
  Safeguards safeguards{leniency_of(context.map())};
  if (!request.merge)
    SP_CO_CHECK(
        check_joins_no_stranger(context, id, context.map().volumes.at(id).tenant, safeguards));
  SP_AWAIT(const auto index, context.propose(map::RestoreVolume{id, request.name.value_or("")}));
  log_trash_event(context, "a deleted volume or snapshot is back", old_name);
  const map::UpdateVolume ungated = removal_of_old_gates(context.map(), id);
  if (!ungated.tags.empty()) SP_AWAIT_CHECK(context.propose(ungated));
  SP_AWAIT_DONE(
      tell_safeguard(context, SafeguardEvent::warned,
                     warnings_text("'" + old_name + "' is undeleted", safeguards.warnings)));
  SP_AWAIT_CHECK(context.confirm(index));
  const map::Map& map = context.map();
  VolumeCreated answer{{map.index}, global_id(map, id)};
  if (map.volumes.contains(id)) answer.name = shown_name(map, map.volumes.at(id));
  co_return encode(answer);
}

void note_full_disks(Context& context, VolumeId id, const std::string& name,
                     const Shortages& full) {
  if (full.empty()) return;
  const auto row = context.map().volumes.find(id);
  if (row == context.map().volumes.end() ||
      groups_on(context.map(), full).contains(row->second.group))
    context.note(
        fmt::format("disks are nearly full, so the cluster may delete {} from the trash "
                    "permanently within seconds, to make room",
                    name));
}

// The row may be in the trash, or gone.
std::string last_name_of(const map::Map& map, VolumeId id) {
  if (map.trash.contains(id)) return text_of(map, id, map.trash.at(id).name);
  return text_of(map, id, map.volumes.contains(id) ? map.volumes.at(id).name : "");
}

Reply commit_deletion(Context& context, VolumeId id, map::Command command) {
  const std::string name = last_name_of(context.map(), id);
  const bool kept = command.is<map::TrashVolume>();
  SP_AWAIT(const uint64_t index, context.propose(std::move(command)));
  log_deletion(context, name, kept);
  // Drivers read no notes, and the reports of a large cluster are large.
  if (kept && context.careful()) {
    SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
    if (reports.ok()) note_full_disks(context, id, name, shortages_of(*reports));
  }
  SP_AWAIT_CHECK(context.confirm(index));
  co_return context.ok();
}

Task<Status> detach_for_deletion(Context& context, VolumeId id, const VolumeDelete& request) {
  const map::Map& map = context.map();
  // The deletion would be refused, and the hosts would have lost the volume for nothing.
  const bool cancels_departure = !context.careful() && map::departure_of(map, id) != nullptr;
  if (const std::string busy = map::busy_text(map, id); !busy.empty() && !cancels_departure)
    return Error(Code::refused, fmt::format("'{}' {}", request.volume, busy));
  map::ReassignBeside detach{.volumes = {{.volume = id, .detach_all = true}}};
  if (request.on_attached == "detachForce") detach.forced.insert(id);
  return reassign(context, detach);
}

Reply detach_and_delete(Context& context, VolumeId id, VolumeDelete request) {
  // Force also holds against a client that attaches while the others are fenced.
  const uint32_t detaches = request.on_attached == "detachForce" ? forced_detaches_max
                            : request.on_attached == "detach"    ? 1
                                                                 : 0;
  for (uint32_t n = 0; n < detaches && user_of(context.map(), id) != nullptr; ++n)
    SP_AWAIT_CHECK(detach_for_deletion(context, id, request));
  SP_AWAIT_CHECK(wait_until_detached(context, id, detaches != 0));
  const auto deletion = [&context, id, at_once = request.now] {
    return commit_deletion(context, id, deletion_of(context, id, at_once));
  };
  const std::vector<VolumeId> deleted(1, id);
  SP_AWAIT_RETURN(instead_of_moves(context, deleted, deletion));
}

// Deletes what was found. If nothing was found, a request with `now` and an id deletes out of the
// trash. A name never does, because a repeated request would then take an older namesake too.
Reply delete_named(Context& context, Result<const map::Volume*> found, Kind kind,
                   VolumeDelete request, Fields& faults) {
  if (!found.ok()) {
    if (!request.now) co_return found.error();
    const auto trashed = find_deleted(context, request.volume, kind);
    if (!trashed.ok() && trashed.error().code() == Code::not_found) co_return found.error();
    if (!request.volume.starts_with('~'))
      co_return Error(
          Code::not_found,
          fmt::format("'{}' is only in the trash. To delete it there, give its id, or "
                      "use '{} purge'",
                      request.volume, kind == Kind::snapshot ? "sp-snap" : "sp-volume"));
    SP_CO_CHECK(faults.finish());
    // With a premise, because it may be restored, under any name, before this is agreed.
    const map::PurgeVolumes purge{{{map::seen_of(context.map(), (*trashed)->volume)}, {}}};
    SP_AWAIT_RETURN(commit_deletion(context, (*trashed)->volume, purge));
  }
  SP_CO_CHECK(faults.finish());
  const VolumeId id = (*found)->id;
  SP_CO_CHECK(check_command(context, deletion_of(context, id, request.now)));
  SP_AWAIT_VALUE(auto answer, detach_and_delete(context, id, request));
  // An export can come between the two.
  if (!answer.ok() && answer.error().code() != Code::timed_out && context.has_changed() &&
      map::is_exported(context.map(), id))
    co_return Error(Code::timed_out,
                    "a part of the change was made, and this was not: " + answer.error().message());
  co_return answer;
}

Reply volume_delete(Context& context, VolumeDelete request, Fields& faults) {
  return delete_named(context, context.volume(request.volume), Kind::volume, request, faults);
}

// Context::snapshot finds a copy by the id of its original. If the original is in the trash, only a
// driver's plain deletion means the copy.
Reply snapshot_delete(Context& context, SnapshotDelete request, Fields& faults) {
  const std::string& name = request.snapshot;
  const map::Volume* const row = find_any_row(context.map(), context.volume_names(), name);
  const bool is_deleted = name.starts_with('~') && row != nullptr &&
                          map::is_in_trash(context.map(), row->id) &&
                          (context.careful() || faults.has("now"));
  auto found = context.snapshot(name);
  if (is_deleted && (found.ok() || found.error().code() == Code::refused))
    found = Error(Code::not_found, fmt::format("snapshot '{}' does not exist", name));
  return delete_named(context, found, Kind::snapshot, {name, request.now, request.on_attached},
                      faults);
}

Reply snapshot_delete_by_id(Context& context, SnapshotDeleteById request, Fields& faults) {
  return snapshot_delete(context, {"~" + request.snapshot, request.now, request.on_attached},
                         faults);
}

Reply volumes_deleted(Context& context) {
  SP_AWAIT_VALUE(const Usage usage, context.count_usage());
  const map::Map& map = context.map();
  const Holdings holdings(map, usage);
  Json json;
  json.begin_array();
  for (const auto& [id, row] : map.trash)
    if (context.sees(id)) put_deleted(json, map, row, usage, holdings);
  co_return json.end_array().take();
}

}  // namespace

map::Command deletion_of(Context& context, VolumeId id, bool at_once) {
  const auto kept = context.keep_deleted();
  if (at_once || kept.count() == 0) return map::DeleteVolume{id};
  const int64_t now_ms = context.member().time().now_ms;
  return map::TrashVolume{id, context.time_ms(), now_ms > 0 ? now_ms + kept.count() : 0};
}

void log_deletion(Context& context, const std::string& name, bool kept) {
  log_trash_event(context, kept ? "deleted, and can be restored" : "deleted permanently", name);
}

CallRows trash_calls() {
  return {
      {{"GET", "SpVolumesDeleted", "List the deleted volumes and snapshots that can be restored.",
        needs(Role::viewer, Scope::tenants)},
       volumes_deleted},
      volume_delete,
      snapshot_delete,
      snapshot_delete_by_id,
      volume_undelete};
}

}  // namespace sp::mgmt
