// Calls that delete volumes and snapshots, list what was deleted, and bring it back.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "api/trash_words.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "mgmt/holdings.h"
#include "mgmt/in_use.h"
#include "mgmt/machines.h"
#include "mgmt/moving.h"
#include "mgmt/permits.h"
#include "mgmt/reassign.h"
#include "mgmt/trash.h"
#include "mgmt/trash_room.h"
#include "mgmt/views.h"

namespace sp::api {

namespace {

std::string text_of(const map::Map& map, VolumeId id, const std::string& name) {
  return name.empty() ? "~" + global_id(map, id) : name;
}

void say(Context& context, const char* what, const std::string& name, const std::string& from) {
  context.host().log.info(what, {{"name", name}, {"from", from.empty() ? "here" : from}});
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

void undelete(const ContextPtr& context) {
  Fields fields(context->json());
  const auto snapshot = fields.boolean("snapshot");
  const bool merges = fields.boolean("merge").value_or(false);
  const Kind kind = !snapshot ? Kind::any : *snapshot ? Kind::snapshot : Kind::volume;
  const auto found = find_deleted(*context, context->argument(0), kind);
  const bool is_one = found.ok() && map::is_snapshot(context->map(), (*found)->volume);
  const auto name = fields.name("name", is_one ? NameKind::snapshot : NameKind::volume);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  if (!found.ok()) return context->fail(found.error());
  const map::RestoreVolume restore{(*found)->volume, name.value_or("")};
  if (!merges) {
    const Status apart = check_joins_no_stranger(*context, restore.volume,
                                                 context->map().volumes.at(restore.volume).tenant);
    if (!apart.ok()) return context->fail(apart.error());
  }
  const std::string shown = text_of(context->map(), restore.volume, (*found)->name);
  context->command(restore, [context, restore, shown](uint64_t index) {
    say(*context, "a deleted volume or snapshot is back", shown, context->from());
    context->confirm(index, [context, restore] {
      const map::Map& map = context->map();
      const auto row = map.volumes.find(restore.volume);
      Json json;
      json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
      json.put("globalId", global_id(map, restore.volume));
      if (row != map.volumes.end()) json.put("name", shown_name(map, row->second));
      context->reply(json.end_object().take());
    });
  });
}

void note_full_disks(Context& context, VolumeId id, const std::string& name,
                     const Shortages& full) {
  if (full.empty()) return;
  const auto row = context.map().volumes.find(id);
  const auto is_full = [&full](const auto& share) { return full.contains(share.first); };
  if (row == context.map().volumes.end() ||
      std::ranges::any_of(disk_shares_of(context.map(), row->second.group), is_full))
    context.note(
        fmt::format("disks are nearly full, so the cluster may delete {} from the trash "
                    "permanently within seconds, to make room",
                    name));
}

void note_namesakes(Context& context, const map::Volume& meant) {
  const map::Map& map = context.map();
  std::vector<std::string> ids;
  for (const auto& [id, row] : map.trash)
    if (row.name == meant.name && context.sees(id) &&
        map::is_snapshot(map, id) == map::is_snapshot(map, meant.id))
      ids.push_back(text_of(map, id, ""));
  if (!ids.empty())
    context.note(namesakes_in_trash_text(meant.name, text_of(map, meant.id, ""), ids));
}

void propose_deletion(const ContextPtr& context, VolumeId id, bool at_once) {
  const map::Map& map = context->map();
  const auto row = map.volumes.find(id);
  const auto trashed = map.trash.find(id);
  const std::string name = trashed != map.trash.end() ? text_of(map, id, trashed->second.name)
                           : row == map.volumes.end() ? text_of(map, id, "")
                                                      : shown_name(map, row->second);
  const map::Command command = deletion_of(*context, id, at_once);
  const bool kept = command.is<map::TrashVolume>();
  context->command(command, [context, id, name, kept](uint64_t index) {
    say_deleted(*context, name, kept);
    const auto answer = [context, index] {
      context->confirm(index, [context] { context->reply_ok(); });
    };
    // Drivers read no notes, and the reports of a large cluster are large.
    if (!kept || !context->careful()) return answer();
    context->reports([context, id, name, answer](const Context::Reports& reports) {
      if (reports.ok()) note_full_disks(*context, id, name, shortages_of(*reports));
      answer();
    });
  });
}

// It may be had back, under any name, before this is agreed.
void purge_deleted(const ContextPtr& context, const map::Trashed& row) {
  const map::Map& map = context->map();
  context->command(map::PurgeVolumes{{{map::seen_of(map, row.volume)}, {}}},
                   [context, name = text_of(map, row.volume, row.name)](uint64_t index) {
                     say_deleted(*context, name, false);
                     context->confirm(index, [context] { context->reply_ok(); });
                   });
}

void delete_volume(const ContextPtr& context, VolumeId id, bool at_once) {
  when_detached(context, id, [context, id, at_once] {
    when_at_rest(context, id, [context, id, at_once] { propose_deletion(context, id, at_once); });
  });
}

}  // namespace

map::Command deletion_of(Context& context, VolumeId id, bool at_once) {
  const auto kept = context.keep_deleted();
  const bool may = context.map().cluster.feature_level >= map::level_of_trash;
  if (at_once || !may || kept.count() == 0) return map::DeleteVolume{id};
  const int64_t now_ms = context.member().time().now_ms;
  return map::TrashVolume{id, context.time_ms(), now_ms > 0 ? now_ms + kept.count() : 0};
}

void say_deleted(Context& context, const std::string& name, bool kept) {
  say(context, kept ? "deleted, and can be had back" : "deleted for good", name, context.from());
}

void delete_named(const ContextPtr& context, const Result<const map::Volume*>& found,
                  const std::string& name, Kind kind) {
  Fields fields(context->json());
  const bool at_once = fields.boolean("now").value_or(false);
  const std::string on_attached =
      fields.choice("onAttached", {"fail", "detach", "detachForce", "export"});
  const auto trashed = at_once && !found.ok()
                           ? find_deleted(*context, name, kind)
                           : Result<const map::Trashed*>(static_cast<const map::Trashed*>(nullptr));
  if (!trashed.ok() && trashed.error().code() == Code::refused)
    return context->fail(trashed.error());
  if (!found.ok() && (!trashed.ok() || *trashed == nullptr)) return context->fail(found.error());
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  if (!found.ok()) return purge_deleted(context, **trashed);
  const VolumeId id = (*found)->id;
  if (refuse_command(*context, deletion_of(*context, id, at_once))) return;
  if (at_once && name == (*found)->name) note_namesakes(*context, **found);
  const bool detaches = on_attached.starts_with("detach") && user_of(context->map(), id) != nullptr;
  if (!detaches) return delete_volume(context, id, at_once);
  // The deletion would be refused, and the hosts would have lost the volume for nothing.
  if (context->careful() &&
      (context->map().moves.contains(id) || map::departure_of(context->map(), id) != nullptr))
    return context->fail(Error(
        Code::refused,
        fmt::format(
            "'{}' is being moved; wait for that, or cancel it ('sp-volume move NAME --cancel')",
            name)));
  if (map::move_that_needs(context->map(), id) != nullptr)
    return context->fail(Error(
        Code::refused,
        fmt::format("'{}' is needed to move or rebase a volume; see 'sp-volume moving'", name)));
  map::ReassignBeside detach{.volumes = {{.volume = id, .detach_all = true}}};
  if (on_attached == "detachForce") detach.forced.insert(id);
  reassign(context, detach, [context, id, at_once] { delete_volume(context, id, at_once); });
}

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
               fmt::format("no deleted {} '{}' can be had back: it was deleted for good, its time "
                           "is over, or its room was needed{}",
                           what, name.substr(0, 200),
                           map::directory_members(map).empty()
                               ? ""
                               : ". If it was in another member, name that with --in"));
}

namespace {

void volumes_deleted(const ContextPtr& context) {
  context->count_usage([context](const Usage& usage) {
    const map::Map& map = context->map();
    const Holdings holdings(map, usage);
    Json json;
    json.begin_array();
    for (const auto& [id, row] : map.trash)
      if (context->sees(id)) put_deleted(json, map, row, usage, holdings);
    json.end_array();
    context->reply(json.take());
  });
}

void volume_undelete(const ContextPtr& context) {
  context->in_turn([context] { undelete(context); });
}

}  // namespace

CallRows trash_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpVolumesDeleted", volumes_deleted,
       "List the deleted volumes and snapshots that can be restored.",
       needs(Role::viewer, Scope::tenants)},
      {"POST", "SpVolumeUndelete/{volume}", volume_undelete,
       "Restore a deleted volume or snapshot, by its name or global id.",
       needs(Role::volumes, Scope::tenants)},
  };
  return rows;
}

}  // namespace sp::api
