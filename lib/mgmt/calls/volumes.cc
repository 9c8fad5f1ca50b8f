// Calls that read about volumes and snapshots.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/lists.h"
#include "api/calls/snapshots.h"
#include "backup/volumecare/point.h"
#include "mgmt/calls/listed_rows.h"
#include "mgmt/planning/holdings.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

constexpr uint64_t objects_described_max = 1u << 18;  // one TiB; a description has a line for each

Parents parents_for(Context& context) {
  return {context.map(), context.index(), &context.caller()};
}

// Handlers that answer with `view` of what the path names.
using VolumeView = Reply (*)(Context&, const map::Volume*);

template <VolumeView view>
Reply view_of_volume(Context& context) {
  SP_TRY(const map::Volume* const volume, context.volume(context.argument(0)));
  return view(context, volume);
}

template <VolumeView view>
Reply view_of_snapshot(Context& context) {
  SP_TRY(const map::Volume* const snapshot, context.snapshot(context.argument(0)));
  return view(context, snapshot);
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
  put_lock(json, map, volume);
  put_owner(json, map, volume);
  const auto lineage = map.lineages.find(volume.id);
  if (lineage != map.lineages.end() && lineage->second.frozen && lineage->second.delete_at_s > 0)
    json.key("targetDeleteDate").number(lineage->second.delete_at_s);
}

Reply reply_list(Context& context, Listed kind, const std::vector<std::string>& members,
                 const ListFilter& filter) {
  SP_TRY(const ListedRows rows, listed_rows(context, kind, filter));
  const map::Map& map = context.map();
  const bool is_short = members == care::row_members();
  Json json(is_short ? std::vector<std::string>() : members);
  const Parents parents = parents_for(context);
  json.begin_array();
  for (const map::Volume* const row : rows) {
    json.begin_object();
    is_short ? put_short_row(json, map, *row) : put_volume(json, map, parents, *row);
    json.end_object();
  }
  return json.end_array().take();
}

Reply reply_one(Context& context, const map::Volume* volume) {
  Json json;
  json.begin_array().begin_object();
  put_volume(json, context.map(), parents_for(context), *volume);
  return json.end_object().end_array().take();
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
Reply status_of_volumes(Context& context, const ListFilter& filter, const Usage* usage) {
  SP_TRY(const ListedRows rows, listed_rows(context, Listed::both, filter));
  const map::Map& map = context.map();
  const SetStates states(map);
  const DrainedSets draining = draining_sets(map);
  const Parents parents = parents_for(context);
  std::optional<Holdings> holdings;
  if (usage != nullptr) holdings.emplace(map, *usage);
  Json json;
  json.begin_object();
  for (const map::Volume* const row : rows) {
    const map::Volume& volume = *row;
    const VolumeId id = volume.id;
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
  return json.end_object().take();
}

void put_chain(Json& json, const std::vector<DiskId>& disks, uint64_t objects) {
  json.begin_object().put_number("count", objects).put_numbers("disks", disks).end_object();
}

Reply describe_objects(Context& context, const map::Volume* volume) {
  const map::Map& map = context.map();
  const uint64_t objects = objects_of(*volume);
  if (objects > objects_described_max) {
    return error_named(names::not_supported,
                       fmt::format("{} objects are not described one by one (at most {}): use "
                                   "VolumeGetInfo or SnapshotGetInfo",
                                   objects, objects_described_max));
  }
  Json json;
  json.begin_object();
  put_volume(json, map, parents_for(context), *volume);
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
  return json.end_array().end_object().take();
}

Reply get_info(Context& context, const map::Volume* volume) {
  const map::Map& map = context.map();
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
  put_volume(json, map, parents_for(context), *volume);
  json.put_number("disksCount", by_disk.size());
  json.key("objectsPerChain").begin_array();
  for (const auto& [disks, objects] : acting) put_chain(json, disks, objects);
  json.end_array().key("objectsPerDiskSet").begin_array();
  for (const auto& [disks, objects] : target) put_chain(json, disks, objects);
  json.end_array().key("objectsPerDisk").begin_object();
  for (const auto& [disk, objects] : by_disk) json.put_number(std::to_string(disk), objects);
  return json.end_object().end_object().take();
}

Reply volumes_list(Context& context, VolumesList request) {
  return reply_list(context, Listed::volumes, request.members, request.filter);
}

Reply snapshots_list(Context& context, SnapshotsList request) {
  return reply_list(context, Listed::snapshots, request.members, request.filter);
}

Reply volumes_get_status(Context& context, VolumesGetStatus request) {
  SP_AWAIT_VALUE(const Usage usage, context.count_usage());
  SP_AWAIT_RETURN(status_of_volumes(context, request, &usage));
}

Reply volumes_get_status_quick(Context& context, VolumesGetStatusQuick request) {
  return status_of_volumes(context, request, nullptr);
}

Reply volume_list_snapshots(Context& context, VolumeListSnapshots request, Fields& faults) {
  SP_CHECK(context.volume(request.volume));
  SP_CHECK(faults.finish());
  return reply_list(context, Listed::snapshots, request.members, {.taken_of = request.volume});
}

}  // namespace

CallRows volume_calls() {
  constexpr CallRule anyone = needs(Role::viewer, Scope::tenants_and_hosts);
  return {
      volumes_list,
      snapshots_list,
      volume_list_snapshots,
      {VolumeListOne::call, view_of_volume<reply_one>},
      {{"GET", "VolumeDescribe/{volume}",
        "Describe a volume, with the disks of each of its objects.", anyone},
       view_of_volume<describe_objects>},
      {{"GET", "VolumeGetInfo/{volume}",
        "Describe a volume, with the number of its objects on each disk.", anyone},
       view_of_volume<get_info>},
      volumes_get_status,
      volumes_get_status_quick,
      {{"GET", "Snapshot/{snapshot}", "Return a list that contains only this snapshot.", anyone},
       view_of_snapshot<reply_one>},
      {{"GET", "SnapshotDescribe/{snapshot}",
        "Describe a snapshot, with the disks of each of its objects.", anyone},
       view_of_snapshot<describe_objects>},
      {{"GET", "SnapshotGetInfo/{snapshot}",
        "Describe a snapshot, with the number of its objects on each disk.", anyone},
       view_of_snapshot<get_info>}};
}

}  // namespace sp::mgmt
