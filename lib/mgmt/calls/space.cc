// Calls about the space that volumes and snapshots take.
#include <algorithm>

#include "api/calls/lists.h"
#include "backup/volumecare/point.h"
#include "cluster/map/lineage.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/calls/listed_rows.h"
#include "mgmt/planning/erasure.h"
#include "mgmt/planning/holdings.h"
#include "mgmt/planning/views.h"

namespace sp::mgmt {

namespace {

Reply reply_space(Context& context, Listed kind, ListFilter filter) {
  SP_AWAIT(const Usage usage, count_all_usage(context));
  SP_CO_TRY(const ListedRows rows, listed_rows(context, kind, filter));
  const map::Map& map = context.map();
  const Parents parents(map, context.index(), &context.caller());
  const Holdings holdings(map, usage);
  Json json;
  json.begin_array();
  for (const map::Volume* const row : rows) {
    const map::Volume& volume = *row;
    const VolumeId id = volume.id;
    json.begin_object();
    put_volume(json, map, parents, volume);
    json.put_number("spaceUsed", freed_without(usage, id))
        .put_number("storedSize", holdings.of(id).stored);
    if (map.codings.contains(volume.group))
      json.key("erasure").begin_object().put_number("coded", holdings.of(id).coded).end_object();
    json.end_object();
  }
  json.end_array();
  co_return json.take();
}

Reply space_total(Context& context) {
  SP_AWAIT(const Usage usage, count_all_usage(context));
  Codings codings;
  if (!context.map().codings.empty()) {
    SP_AWAIT(const Reports reports, context.reports());
    codings = codings_of(context.map(), reports);
  }

  const map::Map& map = context.map();
  const Holdings holdings(map, usage);
  uint64_t volumes = 0, snapshots = 0, trash = 0, all = 0, on_disks = 0;
  for (const auto& [id, volume] : map.volumes)
    (map::is_in_trash(map, id)   ? trash
     : map::is_snapshot(map, id) ? snapshots
                                 : volumes) += holdings.of(id).stored;
  for (const auto& [id, bytes] : usage.groups) {
    all += bytes;
    const auto coded = codings.find(id);
    on_disks += bytes_on_disks(map, id, bytes, coded == codings.end() ? nullptr : &coded->second);
  }
  Json json;
  json.begin_object().put_number("volumes", volumes).put_number("snapshots", snapshots);
  json.put_number("deleted", all - std::min(all, volumes + snapshots + trash));
  json.put_number("storedSize", all).put_number("onDiskSize", on_disks);
  json.put_number("trash", trash).end_object();
  co_return json.take();
}

// The stored size of a clone says nothing, because the layers below it may count for other volumes.
Reply volume_blank(Context& context) {
  SP_CO_TRY(const map::Volume* const volume, context.volume(context.argument(0)));
  const VolumeId id = volume->id;
  const auto chain = [&context, id] {
    return map::chain_of(context.map(), map::layer_of(context.map(), id));
  };
  const std::vector<VolumeId> layers = chain();
  SP_AWAIT(const Usage usage, count_all_usage(context));
  SP_CO_CHECK(context.volume(context.argument(0)));
  // Blocks may have been counted for a layer that was not in the chain all the time.
  if (!context.map().volumes.contains(id) || chain() != layers)
    co_return Error(Code::transient, "the snapshots of the volume have changed during the count");
  const bool is_blank = std::ranges::none_of(layers, [&usage](VolumeId layer) {
    const auto held = usage.held.find(layer);
    return held != usage.held.end() && held->second != 0;
  });
  Json json;
  co_return json.begin_object().put_boolean("blank", is_blank).end_object().take();
}

Reply volumes_space(Context& context, VolumesSpace request) {
  return reply_space(context, Listed::volumes, request);
}

Reply snapshots_space(Context& context, SnapshotsSpace request) {
  return reply_space(context, Listed::snapshots, request);
}

// The plugin of Proxmox takes each row with virt=pve for one of its images. It would offer a
// recovery point for deletion, and it gives up the whole list at a row that fits none of its kinds.
bool misleads_proxmox(const map::Map& map, const map::Volume& row) {
  const auto tag = [&](const char* key) {
    const auto found = row.tags.find(key);
    return found == row.tags.end() ? std::string_view() : std::string_view(found->second);
  };
  if (tag("virt") != "pve") return false;
  if (!map::is_snapshot(map, row.id)) return !row.name.empty();
  if (!tag(care::tag::slot).empty() || !tag("salvaged").empty()) return true;
  const bool is_base = !tag("pve-base").empty() && tag("pve-base") != "0";
  return !tag("pve-vm").empty() && !is_base && tag("pve-snap-v").empty();
}

// Drivers list their disks by it: so it answers while a disk set cannot be asked, too.
Reply volumes_and_snapshots_list(Context& context) {
  SP_AWAIT_VALUE(const Usage usage, context.count_usage());
  const map::Map& map = context.map();
  const Parents parents(map, context.index(), &context.caller());
  const Holdings holdings(map, usage);
  const bool may_be_driver = !context.careful() || context.request().by_default;
  Json json;
  json.begin_object().key("volumes").begin_array();
  for (const auto& [id, volume] : map.volumes) {
    if (!is_shown(map, id) || !context.sees(id)) continue;
    json.begin_object();
    if (may_be_driver && misleads_proxmox(map, volume)) {
      map::Volume shown = volume;
      shown.tags.erase("virt");
      put_volume(json, map, parents, shown);
    } else {
      put_volume(json, map, parents, volume);
    }
    if (!map::is_snapshot(map, id)) json.put_boolean("snapshot", false);
    json.put_number("storedSize", holdings.of(id).stored).end_object();
  }
  co_return json.end_array().end_object().take();
}

}  // namespace

CallRows space_calls() {
  return {{{"GET", "VolumesAndSnapshotsList",
            "List volumes and snapshots together, in the member \"volumes\".",
            needs(Role::viewer, Scope::tenants), lists_all_members},
           volumes_and_snapshots_list},
          volumes_space,
          snapshots_space,
          {{"GET", "SpVolumeBlank/{volume}",
            "Report whether the servers hold no block of a volume, or of the snapshots below it.",
            needs(Role::viewer, Scope::tenants)},
           volume_blank},
          {{"GET", "SpSpaceTotal",
            "Report the data in all volumes and snapshots, the data that remains from deleted "
            "ones, and "
            "the space that all of it uses on the disks.",
            needs(Role::viewer)},
           space_total}};
}

}  // namespace sp::mgmt
