// Calls that tie snapshots of this cluster to other sites, by tags. `sp-replicate run` sends them.
#include <fmt/format.h>

#include <set>

#include "api/calls/backups.h"
#include "api/calls/lists.h"
#include "api/calls/volumes.h"
#include "cluster/map/system_rules.h"
#include "mgmt/calls/sites.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/take_snapshots.h"
#include "mgmt/system/departing.h"

namespace sp::mgmt {

namespace {

Task<Result<std::vector<VolumeId>>> take_backups(Context& context, VolumesGroupBackup request) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const Site site, site_named(context.map(), request.location));
  if (!site.can_be_called())
    co_return Error(Code::refused,
                    fmt::format("nothing can go to location {}: it has no bridge with a host key",
                                request.location));
  request.tags[site_tag::to + request.location] = "1";
  map::OpenCut open{.created_ms = context.time_ms()};
  for (const std::string& name : request.volumes) {
    SP_CO_TRY(const map::Volume* const volume, context.volume(name));
    add_to_cut(context, open, {.volume = volume->id, .tags = request.tags});
  }
  SP_AWAIT_RETURN(take_snapshots(context, open));
}

// The id is the same at both sites: find_snapshot() knows a copy by that of its origin.
Reply volume_backup(Context& context, VolumeBackup request) {
  const VolumesGroupBackup group{{request.volume}, request.location, request.tags};
  SP_AWAIT(const auto ids, take_backups(context, group));
  const map::Map& map = context.map();
  const std::string id = global_id(map, ids.front());
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
  json.put("autoName", map.volumes.at(ids.front()).name).put("globalId", id).put("remoteId", id);
  co_return json.end_object().take();
}

Reply volumes_group_backup(Context& context, VolumesGroupBackup request) {
  SP_AWAIT(const auto ids, take_backups(context, request));
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("generation", context.map().index);
  json.key("backups").begin_object();
  for (size_t i = 0; i < ids.size(); ++i) {
    const std::string id = global_id(context.map(), ids[i]);
    json.key(request.volumes.at(i)).begin_object();
    json.put("remoteId", id).put("snapshotGlobalId", id).end_object();
  }
  co_return json.end_object().end_object().take();
}

Reply snapshot_export(Context& context, SnapshotExport request) {
  SP_TRY(const map::Volume* const snapshot, context.snapshot(request.snapshot));
  SP_TRY(const Site site, site_named(context.map(), request.location));
  if (site.keys.empty() && site.via.empty())
    return Error(Code::refused,
                 fmt::format("location {} cannot call this cluster: it has no bridge", site.name));
  return context.commit(
      map::UpdateVolume{.volume = snapshot->id, .tags = {{site_tag::exported + site.name, "1"}}});
}

Reply snapshot_unexport(Context& context, SnapshotUnexport request) {
  SP_TRY(const map::Volume* const snapshot, context.snapshot(request.snapshot));
  map::UpdateVolume update{.volume = snapshot->id};
  for (const auto& [key, value] : snapshot->tags) {
    for (const std::string prefix : {site_tag::exported, site_tag::sent, site_tag::to}) {
      if (!key.starts_with(prefix) || (!request.all && key != prefix + *request.location)) continue;
      if (prefix == site_tag::to && !request.force)
        return Error(Code::refused,
                     fmt::format("'{}' is still on its way to {}: wait, or give force",
                                 request.snapshot, key.substr(prefix.size())));
      update.tags[key] = "";
    }
  }
  if (request.all || !update.tags.empty()) return context.commit(update);
  return Error(Code::not_found, fmt::format("'{}' is not exported to {}", request.snapshot,
                                            care::in_quotes(*request.location)));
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

Reply exports_list(Context& context) {
  const map::Map& map = context.map();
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
  return json.end_array().end_object().take();
}

// No volume needs an export to another cluster, so none can be in these lists.
Reply volume_exports_list(Context&) { return R"({"exports":[]})"; }
Reply volumes_remote_list(Context&) { return R"({"volumes":[]})"; }

Status check_can_share_volumes(const map::Map& map) {
  if (!map::peers_of(map.system_members, map.cluster.id).empty()) return {};
  return error_named(
      names::not_supported,
      "a volume or snapshot belongs to one cluster, and only copies of snapshots go to "
      "others: use VolumeBackup or SnapshotExport here, and VolumeFromRemote there");
}

// Every member may attach every volume, so there is nothing to do.
Reply volume_export(Context& context) {
  SP_CHECK(check_can_share_volumes(context.map()));
  SP_CHECK(context.volume(context.argument(0)));
  return context.ok();
}

Reply move_to_remote(Context& context, const Result<const map::Volume*>& found,
                     const VolumeMoveToRemote& request, bool with_remains, Fields& faults) {
  SP_CHECK(check_can_share_volumes(context.map()));
  SP_CHECK(faults.finish());
  SP_TRY(const map::Volume* const row, found);
  SP_TRY(const auto* const member,
         named_member(context, request.cluster ? *request.cluster : *request.cluster_id));
  const std::string others = request.on_attached.empty() ? "fail" : request.on_attached;
  return begin_departure(context, {.volume = row->id,
                                   .to = member->id,
                                   .on_attached = others,
                                   .with_remains = with_remains,
                                   .allows_weaker = request.options.allow_weaker,
                                   .merges = request.options.merge,
                                   .is_for_cloud = !context.careful()});
}

Reply volume_move_to_remote(Context& context, VolumeMoveToRemote request, Fields& faults) {
  return move_to_remote(context, context.volume(request.name), request, false, faults);
}

Reply snapshot_move_to_remote(Context& context, SnapshotMoveToRemote request, Fields& faults) {
  const auto snapshot = context.snapshot(request.move.name);
  return move_to_remote(context, snapshot, request.move, request.with_remains, faults);
}

Reply sites_space(Context& context, SpSitesSpace) {
  SP_AWAIT_VALUE(const Usage usage, context.count_usage());
  if (usage.missing.empty()) co_return encode(bytes_by_site(context.map(), usage));
  co_return Error(Code::transient, "not everything can be counted now: " + usage.missing);
}

}  // namespace

CallRows backup_calls() {
  constexpr auto always_empty =
      "Return an empty list, because no volume needs an export to another cluster.";
  return {
      volume_backup,
      volumes_group_backup,
      snapshot_export,
      snapshot_unexport,
      sites_space,
      volume_move_to_remote,
      snapshot_move_to_remote,
      {{"GET", "ExportsList", "List the exported snapshots and the backups.", needs(Role::viewer)},
       exports_list},
      {{"GET", "VolumeExportsList", always_empty, needs(Role::viewer)}, volume_exports_list},
      {{"GET", "VolumesRemoteList", always_empty, needs(Role::viewer)}, volumes_remote_list},
      {{"POST", "VolumeExport/{volume}",
        "Succeed in a system, where every member may attach the volume.", needs(Role::volumes)},
       volume_export}};
}

}  // namespace sp::mgmt
