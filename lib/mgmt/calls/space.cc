// Calls about the space that volumes and snapshots take.
#include "backup/volumecare/point.h"
#include "mgmt/calls.h"
#include "mgmt/erasure.h"
#include "mgmt/holdings.h"
#include "mgmt/views.h"

namespace sp::api {

namespace {

// An answer with less than everything would be taken for the whole.
bool is_whole(const ContextPtr& context, const Usage& usage) {
  if (usage.missing.empty()) return true;
  context->fail(names::try_again, "not everything can be counted now: " + usage.missing);
  return false;
}

void reply_space(const ContextPtr& context, bool of_snapshots) {
  context->count_usage([context, of_snapshots](const Usage& usage) {
    if (!is_whole(context, usage)) return;
    const map::Map& map = context->map();
    const Parents parents(map, &context->caller());
    const Holdings holdings(map, usage);
    Json json;
    json.begin_array();
    for (const auto& [id, volume] : map.volumes) {
      if (!is_shown(map, id) || !context->sees(id) || map::is_snapshot(map, id) != of_snapshots)
        continue;
      json.begin_object();
      put_volume(json, map, parents, volume);
      json.put_number("spaceUsed", freed_without(usage, id))
          .put_number("storedSize", holdings.of(id).stored);
      if (map.codings.contains(volume.group))
        json.key("erasure").begin_object().put_number("coded", holdings.of(id).coded).end_object();
      json.end_object();
    }
    json.end_array();
    context->reply(json.take());
  });
}

void reply_total(Context& context, const Usage& usage, const Codings& codings) {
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
  context.reply(json.take());
}

void volumes_space(const ContextPtr& context) { reply_space(context, false); }
void snapshots_space(const ContextPtr& context) { reply_space(context, true); }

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
void volumes_and_snapshots_list(const ContextPtr& context) {
  context->count_usage([context](const Usage& usage) {
    const map::Map& map = context->map();
    const Parents parents(map, &context->caller());
    const Holdings holdings(map, usage);
    const bool may_be_driver = !context->careful() || context->request().by_default;
    Json json;
    json.begin_object().key("volumes").begin_array();
    for (const auto& [id, volume] : map.volumes) {
      if (!is_shown(map, id) || !context->sees(id)) continue;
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
    context->reply(json.end_array().end_object().take());
  });
}

void space_total(const ContextPtr& context) {
  context->count_usage([context](const Usage& usage) {
    if (!is_whole(context, usage)) return;
    if (context->map().codings.empty()) return reply_total(*context, usage, {});
    context->reports([context, usage](Context::Reports reports) {
      if (!reports.ok()) return context->fail(reports.error());
      reply_total(*context, usage, codings_of(context->map(), *reports));
    });
  });
}

}  // namespace

CallRows space_calls() {
  static constexpr Call rows[] = {
      {"GET", "VolumesAndSnapshotsList", volumes_and_snapshots_list,
       "List volumes and snapshots together, in the member \"volumes\".",
       needs(Role::viewer, Scope::tenants)},
      {"GET", "VolumesSpace", volumes_space, "List the volumes with the space that they use.",
       needs(Role::viewer, Scope::tenants)},
      {"GET", "SnapshotsSpace", snapshots_space, "List the snapshots with the space that they use.",
       needs(Role::viewer, Scope::tenants)},
      {"GET", "SpSpaceTotal", space_total,
       "Report the data in all volumes and snapshots, the data that remains from deleted ones, and "
       "the space that all of it uses on the disks.",
       needs(Role::viewer)},
  };
  return rows;
}

}  // namespace sp::api
