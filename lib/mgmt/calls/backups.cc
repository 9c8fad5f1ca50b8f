// Calls that tie snapshots of this cluster to other sites, by tags. `sp-replicate run` sends them.
#include <fmt/format.h>

#include <set>

#include "api/fields.h"
#include "cluster/map/system_rules.h"
#include "mgmt/calls/sites.h"
#include "mgmt/snapshot_names.h"
#include "mgmt/system/departing.h"
#include "mgmt/take_snapshots.h"
#include "mgmt/views.h"

namespace sp::api {

namespace {

constexpr size_t backups_per_request_max = 256;

Result<map::OpenCut> read_backup(Context& context, bool is_group) {
  Fields fields(context.json());
  fields.require("location");
  fields.require(is_group ? "volumes" : "volume");
  const std::string location = fields.text("location").value_or("");
  auto tags = fields.tags("tags");
  const std::vector<std::string> names = is_group ? fields.texts("volumes", backups_per_request_max)
                                                  : std::vector{fields.text("volume").value_or("")};
  if (names.empty()) fields.fault("volumes must name a volume");
  SP_CHECK(fields.finish());
  SP_TRY(const Site site, site_named(context.map(), location));
  if (!site.can_be_called())
    return Error(
        Code::refused,
        fmt::format("nothing can go to location {}: it has no bridge with a host key", location));
  tags[site_tag::to + location] = "1";
  map::OpenCut open{.created_ms = context.time_ms()};
  std::set<std::string> taken;
  for (const std::string& name : names) {
    SP_TRY(const map::Volume* const volume, context.volume(name));
    const std::string made =
        made_name(context.map(), context.volume_names(), *volume, open.created_ms, taken);
    taken.insert(made);
    open.items.push_back({volume->id, made, tags});
  }
  return open;
}

// The id is the same at both sites: find_snapshot() knows a copy by that of its origin.
void reply_backup(Context& context, const std::vector<VolumeId>& ids) {
  const map::Map& map = context.map();
  const std::string id = global_id(map, ids.front());
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
  json.put("autoName", map.volumes.at(ids.front()).name).put("globalId", id).put("remoteId", id);
  context.reply(json.end_object().take());
}

void reply_group_backup(Context& context, const std::vector<VolumeId>& ids) {
  const map::Map& map = context.map();
  const auto& names = context.json()["volumes"].elements();
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
  json.key("backups").begin_object();
  for (size_t i = 0; i < ids.size(); ++i) {
    const std::string id = global_id(map, ids[i]);
    json.key(names.at(i).text_or_empty()).begin_object();
    json.put("remoteId", id).put("snapshotGlobalId", id).end_object();
  }
  context.reply(json.end_object().end_object().take());
}

void back_up(const ContextPtr& context, bool is_group) {
  context->in_turn([context, is_group] {
    const auto open = read_backup(*context, is_group);
    if (!open.ok()) return context->fail(open.error());
    take_snapshots(*context, *open, is_group ? reply_group_backup : reply_backup);
  });
}

Result<map::UpdateVolume> read_export(Context& context) {
  Fields fields(context.json());
  fields.require("snapshot");
  fields.require("location");
  const auto name = fields.text("snapshot"), location = fields.text("location");
  SP_CHECK(fields.finish());
  SP_TRY(const map::Volume* const snapshot, context.snapshot(*name));
  SP_TRY(const Site site, site_named(context.map(), *location));
  if (site.keys.empty() && site.via.empty())
    return Error(Code::refused,
                 fmt::format("location {} cannot call this cluster: it has no bridge", site.name));
  return map::UpdateVolume{.volume = snapshot->id, .tags = {{site_tag::exported + site.name, "1"}}};
}

Result<map::UpdateVolume> read_unexport(Context& context) {
  Fields fields(context.json());
  fields.require("snapshot");
  const auto name = fields.text("snapshot"), location = fields.text("location");
  const bool all = fields.boolean("all").value_or(false),
             force = fields.boolean("force").value_or(false);
  if (all == location.has_value()) fields.fault("give location, or all");
  SP_CHECK(fields.finish());
  SP_TRY(const map::Volume* const snapshot, context.snapshot(*name));
  map::UpdateVolume update{.volume = snapshot->id};
  for (const auto& [key, value] : snapshot->tags) {
    for (const std::string prefix : {site_tag::exported, site_tag::sent, site_tag::to}) {
      if (!key.starts_with(prefix) || (!all && key != prefix + *location)) continue;
      if (prefix == site_tag::to && !force)
        return Error(Code::refused,
                     fmt::format("'{}' is still on its way to {}: wait, or give force", *name,
                                 key.substr(prefix.size())));
      update.tags[key] = "";
    }
  }
  if (all || !update.tags.empty()) return update;
  return Error(Code::not_found,
               fmt::format("'{}' is not exported to {}", *name, care::in_quotes(*location)));
}

void change_export(const ContextPtr& context, const Result<map::UpdateVolume>& update) {
  if (!update.ok()) return context->fail(update.error());
  context->command(*update, [context](uint64_t) { context->reply_ok(); });
}

// All layers below what a site has sent, but for those that are there without it.
std::map<std::string, uint64_t> bytes_by_site(const map::Map& map, const Usage& usage) {
  std::set<VolumeId> seen;
  std::map<std::string, uint64_t> bytes;
  const auto take_chain = [&](VolumeId volume) {
    uint64_t sum = 0;
    for (VolumeId layer = map::layer_of(map, volume); layer != 0 && seen.insert(layer).second;
         layer = map::parent_of(map, layer))
      if (const auto held = usage.held.find(layer); held != usage.held.end()) sum += held->second;
    return sum;
  };
  for (const bool of_sites : {false, true}) {
    for (const auto& [id, row] : map.volumes) {
      const std::string_view from = tag_of(row, site_tag::from);
      const bool is_sent = !from.empty() && !row.tags.contains(site_tag::fetched);
      if (is_sent != of_sites || map::is_in_trash(map, id)) continue;
      const uint64_t sum = take_chain(id);
      if (is_sent) bytes[std::string(from)] += sum;
    }
  }
  return bytes;
}

void volume_backup(const ContextPtr& context) { back_up(context, false); }
void volumes_group_backup(const ContextPtr& context) { back_up(context, true); }

void snapshot_export(const ContextPtr& context) { change_export(context, read_export(*context)); }
void snapshot_unexport(const ContextPtr& context) {
  change_export(context, read_unexport(*context));
}

void exports_list(const ContextPtr& context) {
  const map::Map& map = context->map();
  Json json;
  json.begin_object().key("exports").begin_array();
  for (const auto& [id, row] : map.volumes) {
    if (!map::is_snapshot(map, id) || !is_shown(map, id)) continue;
    std::set<std::string> locations;
    for (const auto& [key, value] : row.tags)
      if (key.starts_with(site_tag::exported) || key.starts_with(site_tag::to) ||
          (key.starts_with(site_tag::sent) && !row.tags.contains("vc-slot")))
        locations.insert(key.substr(key.find('.') + 1));
    for (const std::string& location : locations) {
      json.begin_object().put("location", location).put("snapshot", shown_name(map, row));
      json.put("globalId", global_id_of(identity_of(map, row)));
      json.put_boolean("backingUp", row.tags.contains(site_tag::to + location)).end_object();
    }
  }
  context->reply(json.end_array().end_object().take());
}

// No volume needs an export to another cluster, so none can be in these lists.
void volume_exports_list(const ContextPtr& context) { context->reply(R"({"exports":[]})"); }
void volumes_remote_list(const ContextPtr& context) { context->reply(R"({"volumes":[]})"); }

void refuse_shared_volumes(const ContextPtr& context) {
  context->fail(names::not_supported,
                "a volume or snapshot belongs to one cluster, and only copies of snapshots go to "
                "others: use VolumeBackup or SnapshotExport here, and VolumeFromRemote there");
}

bool is_in_system(const Context& context) {
  return !map::peers_of(context.map().system_members, context.map().cluster.id).empty();
}

// Every member may attach every volume, so there is nothing to do.
void volume_export(const ContextPtr& context) {
  if (!is_in_system(*context)) return refuse_shared_volumes(context);
  const auto volume = context->volume(context->argument(0));
  volume.ok() ? context->reply_ok() : context->fail(volume.error());
}

void move_to_remote(const ContextPtr& context, decltype(&Context::volume) find) {
  if (!is_in_system(*context)) return refuse_shared_volumes(context);
  Fields fields(context->json());
  const auto name = fields.text("cluster"), id = fields.text("clusterId");
  if (name.has_value() == id.has_value()) fields.fault("give either cluster or clusterId");
  const std::string others =
      fields.choice("onAttached", {"fail", "detach", "detachForce", "export"});
  const bool is_dry_run = fields.boolean("dryRun").value_or(false);
  const bool allows_weaker = fields.boolean("allowWeaker").value_or(false);
  const bool merges = fields.boolean("merge").value_or(false);
  const bool with_remains =
      find == &Context::snapshot && fields.boolean("withRemains").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto row = ((*context).*find)(context->argument(0));
  if (!row.ok()) return context->fail(row.error());
  if (const auto* const member = named_member(*context, name.value_or(id.value_or(""))))
    begin_departure(context, {.volume = (*row)->id,
                              .to = member->id,
                              .is_dry_run = is_dry_run,
                              .on_attached = others.empty() ? "fail" : others,
                              .with_remains = with_remains,
                              .allows_weaker = allows_weaker,
                              .merges = merges,
                              .is_for_cloud = !context->careful()});
}
void volume_move_to_remote(const ContextPtr& context) { move_to_remote(context, &Context::volume); }
void snapshot_move_to_remote(const ContextPtr& context) {
  move_to_remote(context, &Context::snapshot);
}

void sites_space(const ContextPtr& context) {
  context->count_usage([context](const Usage& usage) {
    if (!usage.missing.empty())
      return context->fail(names::try_again, "not everything can be counted now: " + usage.missing);
    Json json;
    json.begin_object();
    for (const auto& [site, bytes] : bytes_by_site(context->map(), usage))
      json.put_number(site, bytes);
    context->reply(json.end_object().take());
  });
}

}  // namespace

CallRows backup_calls() {
  static constexpr Call rows[] = {
      {"POST", "VolumeBackup", volume_backup,
       "Take a snapshot of a volume, to be sent to a location as a backup.", needs(Role::volumes)},
      {"POST", "VolumesGroupBackup", volumes_group_backup,
       "Like VolumeBackup, for several volumes at the same moment.", needs(Role::volumes)},
      {"POST", "SnapshotExport", snapshot_export, "Allow a location to fetch a snapshot.",
       needs(Role::volumes)},
      {"POST", "SnapshotUnexport", snapshot_unexport,
       "End the export of a snapshot to one location or to all locations.", needs(Role::volumes)},
      {"GET", "ExportsList", exports_list, "List the exported snapshots and the backups.",
       needs(Role::viewer)},
      {"GET", "SpSitesSpace", sites_space,
       "Report how many bytes each other site stores in this cluster.", needs(Role::viewer)},
      {"GET", "VolumeExportsList", volume_exports_list,
       "Return an empty list, because no volume needs an export to another cluster.",
       needs(Role::viewer)},
      {"GET", "VolumesRemoteList", volumes_remote_list,
       "Return an empty list, because no volume needs an export to another cluster.",
       needs(Role::viewer)},
      {"POST", "VolumeExport/{volume}", volume_export,
       "Succeed in a system, where every member may attach the volume.", needs(Role::volumes)},
      {"POST", "VolumeMoveToRemote/{volume}", volume_move_to_remote,
       "Move a volume to another member of the system.", needs(Role::volumes)},
      {"POST", "SnapshotMoveToRemote/{snapshot}", snapshot_move_to_remote,
       "Move a snapshot to another member of the system.", needs(Role::volumes)},
  };
  return rows;
}

}  // namespace sp::api
