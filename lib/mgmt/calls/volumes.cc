// Calls that read about volumes and snapshots.
#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "api/fields.h"
#include "backup/volumecare/point.h"
#include "mgmt/calls.h"
#include "mgmt/holdings.h"
#include "mgmt/views.h"

namespace sp::api {

namespace {

constexpr size_t members_max = 64;                    // of the rows of a list: more than there are
constexpr uint64_t objects_described_max = 1u << 18;  // one TiB; a description has a line for each

// What the path names: a volume or a snapshot.
using Find = decltype(&Context::volume);

const map::Volume* argument(Context& context, Find find) {
  auto found = (context.*find)(context.argument(0));
  if (found.ok()) return *found;
  context.fail(found.error());
  return nullptr;
}

// What put_volume() says of care::row_members(), at a fraction of its cost: VolumeCare asks for all
// rows each minute, and nothing else is answered meanwhile.
void put_short_row(Json& json, const map::Map& map, const map::Volume& volume) {
  json.key("creationTimestamp").number(std::max<int64_t>(volume.created_ms, 0) / 1000);
  json.put("globalId", global_id(map, volume.id)).put("name", shown_name(map, volume));
  json.put_number("size", volume.size_bytes).key("tags").begin_object();
  for (const auto& [name, value] : volume.tags) json.put(name, value);
  json.end_object().put("templateName", volume.template_name);
  put_limits(json.put_number("visibleVolumeId", volume.id), volume.limits);
  put_losses(json, map, volume);
  put_owner(json, map, volume);
  const auto lineage = map.lineages.find(volume.id);
  if (lineage != map.lineages.end() && lineage->second.frozen && lineage->second.delete_at_s > 0)
    json.key("targetDeleteDate").number(lineage->second.delete_at_s);
}

void reply_list(const ContextPtr& context, const std::function<bool(const map::Volume&)>& chosen) {
  Fields fields(context->json());
  const std::vector<std::string> members = fields.texts("members", members_max);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const map::Map& map = context->map();
  const bool is_short = members == care::row_members();
  Json json(is_short ? std::vector<std::string>() : members);
  std::optional<Parents> parents;
  if (!is_short) parents.emplace(map, &context->caller());
  json.begin_array();
  for (const auto& [id, volume] : map.volumes) {
    if (!is_shown(map, id) || !context->sees(id) || !chosen(volume)) continue;
    json.begin_object();
    is_short ? put_short_row(json, map, volume) : put_volume(json, map, *parents, volume);
    json.end_object();
  }
  json.end_array();
  context->reply(json.take());
}

void reply_one(const ContextPtr& context, Find find) {
  const map::Volume* volume = argument(*context, find);
  if (volume == nullptr) return;
  Json json;
  json.begin_array().begin_object();
  put_volume(json, context->map(), Parents(context->map(), &context->caller(), volume->id),
             *volume);
  json.end_object().end_array();
  context->reply(json.take());
}

std::string_view volume_status(const SetStates::Summary& summary) {
  return summary.down > 0 ? "down" : summary.soon > 0 ? "up soon" : "up";
}

// The disks that are being emptied, with the sets that they still have a copy of.
using DrainedSets = std::map<DiskId, std::vector<SetId>>;

DrainedSets draining_sets(const map::Map& map) {
  DrainedSets draining;
  for (const auto& [id, set] : map.sets) {
    for (const DiskId disk : set.acting) {
      const auto care = map.disk_care.find(disk);
      if (care != map.disk_care.end() && care->second.drain != map::Drain::off)
        draining[disk].push_back(id);
    }
  }
  return draining;
}

std::vector<DiskId> draining_under(const map::Map& map, const map::Volume& volume,
                                   const DrainedSets& draining) {
  const auto has_objects = [&](SetId set) {
    return set.group == volume.group &&
           objects_on(map, volume, map.groups.at(set.group).set_count, set.index) > 0;
  };
  std::vector<DiskId> disks;
  for (const auto& [disk, sets] : draining)
    if (std::any_of(sets.begin(), sets.end(), has_objects)) disks.push_back(disk);
  return disks;
}

// `usage`: null: not asked for.
void reply_status(const ContextPtr& context, const Usage* usage) {
  const map::Map& map = context->map();
  const SetStates states(map);
  const DrainedSets draining = draining_sets(map);
  const Parents parents(map, &context->caller());
  std::optional<Holdings> holdings;
  if (usage != nullptr) holdings.emplace(map, *usage);
  Json json;
  json.begin_object();
  for (const auto& [id, volume] : map.volumes) {
    if (!is_shown(map, id) || !context->sees(id)) continue;
    const auto summary = states.of(volume);
    json.key(shown_name(map, volume)).begin_object();
    put_volume(json, map, parents, volume);
    if (!map::is_snapshot(map, id)) json.put_boolean("snapshot", false);
    json.put("status", volume_status(summary));
    json.put_boolean("balancerBlocked", false)
        .put_boolean("decreasedRedundancy", summary.degraded > 0)
        .put_boolean("migrating", summary.migrating > 0 || map.moves.contains(id));
    json.put_number("downBytes", std::min((summary.down + summary.soon) * limits::object_bytes,
                                          volume.size_bytes));
    json.put_numbers("downDrives", summary.down_disks)
        .put_numbers("missingDrives", summary.missing_disks);
    json.put_numbers("missingTargetDrives", summary.missing_target_disks)
        .put_numbers("softEjectingDrives", draining_under(map, volume, draining));
    json.put_number("syncingDataBytes",
                    std::min(summary.recovering * limits::object_bytes, volume.size_bytes));
    json.put_number("syncingMetaObjects", summary.recovering)
        .put_number("upSoonChainsCount", summary.soon);
    if (holdings) {
      json.put_number("onDiskSize", holdings->on_disks(volume))
          .put_number("storedSize", holdings->of(id).stored);
    }
    json.end_object();
  }
  json.end_object();
  context->reply(json.take());
}

void put_chain(Json& json, const std::vector<DiskId>& disks, uint64_t objects) {
  json.begin_object().put_number("count", objects).put_numbers("disks", disks).end_object();
}

void describe(const ContextPtr& context, Find find) {
  const map::Volume* volume = argument(*context, find);
  if (volume == nullptr) return;
  const map::Map& map = context->map();
  const uint64_t objects = objects_of(*volume);
  if (objects > objects_described_max) {
    return context->fail(names::not_supported,
                         fmt::format("{} objects are not described one by one (at most {}): use "
                                     "VolumeGetInfo or SnapshotGetInfo",
                                     objects, objects_described_max));
  }
  Json json;
  json.begin_object();
  put_volume(json, map, Parents(map, &context->caller(), volume->id), *volume);
  json.key("objects").begin_array();
  for (uint64_t i = 0; i < objects; ++i) {
    const auto set = map.sets.find(map::set_of(map, *volume, static_cast<uint32_t>(i)));
    json.begin_array();
    if (set != map.sets.end()) {
      for (const DiskId disk : set->second.acting) json.number(disk);
    }
    json.end_array();
  }
  json.end_array().key("targetDiskSets").begin_array();
  for_each_set(map, *volume, [&](uint16_t index, uint64_t) {
    const auto set = map.sets.find({volume->group, index});
    json.begin_array();
    if (set != map.sets.end()) {
      for (const DiskId disk : set->second.target) json.number(disk);
    }
    json.end_array();
  });
  json.end_array().end_object();
  context->reply(json.take());
}

void get_info(const ContextPtr& context, Find find) {
  const map::Volume* volume = argument(*context, find);
  if (volume == nullptr) return;
  const map::Map& map = context->map();
  std::map<std::vector<DiskId>, uint64_t> acting, target;
  std::map<DiskId, uint64_t> by_disk;
  for_each_set(map, *volume, [&](uint16_t index, uint64_t objects) {
    const auto set = map.sets.find({volume->group, index});
    if (set == map.sets.end()) return;
    acting[set->second.acting] += objects;
    target[set->second.target] += objects;
    for (const DiskId disk : set->second.acting) by_disk[disk] += objects;
  });
  Json json;
  json.begin_object();
  put_volume(json, map, Parents(map, &context->caller(), volume->id), *volume);
  json.put_number("disksCount", by_disk.size());
  json.key("objectsPerChain").begin_array();
  for (const auto& [disks, objects] : acting) put_chain(json, disks, objects);
  json.end_array().key("objectsPerDiskSet").begin_array();
  for (const auto& [disks, objects] : target) put_chain(json, disks, objects);
  json.end_array().key("objectsPerDisk").begin_object();
  for (const auto& [disk, objects] : by_disk) json.put_number(std::to_string(disk), objects);
  json.end_object().end_object();
  context->reply(json.take());
}

void volumes_list(const ContextPtr& context) {
  const map::Map& map = context->map();
  reply_list(context, [&](const map::Volume& row) { return !map::is_snapshot(map, row.id); });
}
void volume_list_one(const ContextPtr& context) { reply_one(context, &Context::volume); }
void volume_describe(const ContextPtr& context) { describe(context, &Context::volume); }
void volume_get_info(const ContextPtr& context) { get_info(context, &Context::volume); }
void volumes_get_status(const ContextPtr& context) {
  context->count_usage([context](const Usage& usage) { reply_status(context, &usage); });
}
void volumes_get_status_quick(const ContextPtr& context) { reply_status(context, nullptr); }

void snapshots_list(const ContextPtr& context) {
  const map::Map& map = context->map();
  reply_list(context, [&](const map::Volume& row) { return map::is_snapshot(map, row.id); });
}
void snapshot_list_one(const ContextPtr& context) { reply_one(context, &Context::snapshot); }
void snapshot_describe(const ContextPtr& context) { describe(context, &Context::snapshot); }
void snapshot_get_info(const ContextPtr& context) { get_info(context, &Context::snapshot); }

// Those that were taken of it, whatever it was rolled back to since.
void volume_list_snapshots(const ContextPtr& context) {
  const map::Volume* volume = argument(*context, &Context::volume);
  if (volume == nullptr) return;
  const auto& lineages = context->map().lineages;
  reply_list(context, [&](const map::Volume& row) {
    const auto at = lineages.find(row.id);
    return at != lineages.end() && at->second.frozen && at->second.source == volume->id;
  });
}

}  // namespace

CallRows volume_calls() {
  static constexpr Call rows[] = {
      {"GET", "VolumesList", volumes_list, "List the volumes.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
      {"GET", "Volume/{volume}", volume_list_one, "Return a list that contains only this volume.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
      {"GET", "VolumeDescribe/{volume}", volume_describe,
       "Describe a volume, with the disks of each of its objects.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
      {"GET", "VolumeGetInfo/{volume}", volume_get_info,
       "Describe a volume, with the number of its objects on each disk.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
      {"GET", "VolumesGetStatus", volumes_get_status,
       "Report the state of all volumes and snapshots.", needs(Role::viewer, Scope::tenants)},
      {"GET", "VolumesGetStatusQuick", volumes_get_status_quick,
       "Like VolumesGetStatus, but without the stored sizes.", needs(Role::viewer, Scope::tenants)},
      {"GET", "SnapshotsList", snapshots_list, "List the snapshots.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
      {"GET", "VolumeListSnapshots/{volume}", volume_list_snapshots,
       "List the snapshots that were taken of one volume.", needs(Role::viewer, Scope::tenants)},
      {"GET", "Snapshot/{snapshot}", snapshot_list_one,
       "Return a list that contains only this snapshot.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
      {"GET", "SnapshotDescribe/{snapshot}", snapshot_describe,
       "Describe a snapshot, with the disks of each of its objects.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
      {"GET", "SnapshotGetInfo/{snapshot}", snapshot_get_info,
       "Describe a snapshot, with the number of its objects on each disk.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
  };
  return rows;
}

}  // namespace sp::api
