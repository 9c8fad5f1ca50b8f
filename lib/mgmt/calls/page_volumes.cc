// SpVolumesPage and SpVolumeOverview.
#include <algorithm>

#include "backup/volumecare/point.h"
#include "cluster/map/limit_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "mgmt/calls/attachments.h"
#include "mgmt/calls/listed_rows.h"
#include "mgmt/calls/page.h"
#include "mgmt/planning/snapshot_source.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/planning/trash_room.h"
#include "mgmt/planning/views.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

namespace {

// The worst first.
constexpr std::string_view volume_states[] = {"down", "read-only", "degraded", "moving", "up"};

class VolumeFacts {
 public:
  explicit VolumeFacts(const map::Map& map) : map_(map), sets_(map) {
    for (const auto& [id, set] : map.sets)
      if (const auto group = map.groups.find(id.group);
          group != map.groups.end() && set.acting.size() < group->second.min_copies)
        too_few_[id.group].push_back(id.index);
  }
  // Of volume_states.
  size_t state(const map::Volume& volume) const {
    const SetStates::Summary summary = sets_.of(volume);
    if (summary.down + summary.soon > 0) return 0;
    if (const auto few = too_few_.find(volume.group); few != too_few_.end())
      for (const uint16_t index : few->second)
        if (objects_on(map_, volume, map_.groups.at(volume.group).set_count, index) > 0) return 1;
    if (summary.degraded > 0) return 2;
    return summary.migrating > 0 || map_.moves.contains(volume.id) ? 3 : 4;
  }
  std::vector<const map::Attachment*> attachments(VolumeId volume) const {
    std::vector<const map::Attachment*> rows;
    for (auto at = map_.attachments.lower_bound({volume, 0});
         at != map_.attachments.end() && at->first.first == volume; ++at)
      rows.push_back(&at->second);
    return rows;
  }

 private:
  const map::Map& map_;
  SetStates sets_;
  std::map<GroupId, std::vector<uint16_t>> too_few_;
};

struct ListedVolume {
  const map::Volume* volume;
  std::string name;
  uint64_t rank = 0;  // where the order is by a number
};

void put_listed(Json& json, const map::Map& map, const VolumeFacts& facts,
                const map::Volume& volume) {
  json.put("name", shown_name(map, volume)).put("globalId", global_id(map, volume.id));
  json.put_number("size", volume.size_bytes).put("templateName", volume.template_name);
  json.put("tenant", volume.tenant);
  json.key("creationTimestamp").number(volume.created_ms / 1000);
  json.put("state", volume_states[facts.state(volume)]).key("tags").begin_object();
  for (const auto& [name, value] : volume.tags) json.put(name, value);
  json.end_object().key("attachments").begin_array();
  for (const map::Attachment* row : facts.attachments(volume.id)) {
    json.begin_object().put_number("client", row->client).put("device", row->device);
    json.put_number("node", map.service_of(row->client).node);
    json.put("rights", row->rights == map::Rights::read_only ? "ro" : "rw");
    json.put("state", attachment_state(map, *row)).end_object();
  }
  json.end_array();
}

std::string searched_text(const map::Map& map, const ListedVolume& row) {
  std::string text = row.name + ' ' + row.volume->template_name + ' ' + row.volume->tenant;
  text += " ~" + global_id(map, row.volume->id);
  for (const auto& [name, value] : row.volume->tags) text.append(" " + name).append("=" + value);
  return text;
}

uint64_t rank_by(const map::Map& map, const std::string& sort, const VolumeFacts& facts,
                 const map::Volume& volume) {
  if (sort == "size") return volume.size_bytes;
  if (sort == "created") return volume.id;
  if (sort == "state") return facts.state(volume);
  if (sort != "attached") return 0;
  const auto rows = facts.attachments(volume.id);
  return rows.empty() ? UINT64_MAX : map.service_of(rows[0]->client).node;
}

void put_snapshots_of(Json& json, const Context& context, VolumeId volume, const Paging& paging,
                      const std::set<GroupId>& full) {
  const map::Map& map = context.map();
  std::vector<const map::Lineage*> all;
  for (const VolumeId id : snapshots_taken_of(map, context.index(), volume))
    if (is_shown(map, id) && context.sees(id) && paging.matches(map.volumes.at(id).name))
      all.push_back(&map.lineages.at(id));
  std::ranges::reverse(all);
  const auto [first, end] = paging.range(all.size());
  json.key("snapshots").begin_object().put_number("total", all.size()).put_number("offset", first);
  json.key("rows").begin_array();
  for (size_t i = first; i < end; ++i) {
    const map::Volume& row = map.volumes.at(all[i]->volume);
    json.begin_object().put("name", shown_name(map, row)).put_number("size", row.size_bytes);
    json.put("globalId", global_id(map, row.id));
    json.key("creationTimestamp").number(row.created_ms / 1000);
    json.key("targetDeleteDate").number(std::max<int64_t>(all[i]->delete_at_s, 0));
    if (const auto entity = row.tags.find(care::tag::entity); entity != row.tags.end())
      json.put("entity", care::entity_from_tag(entity->second));
    if (full.contains(row.group)) json.put_boolean("disksNearlyFull", true);
    json.put_boolean("held", row.tags.contains(care::tag::hold)).end_object();
  }
  json.end_array().end_object();
}

void put_places_of(Json& json, const map::Map& map, const map::Volume& volume) {
  std::map<DiskId, uint64_t> objects;
  for_each_set(map, volume, [&](uint16_t index, uint64_t count) {
    const auto set = map.sets.find({volume.group, index});
    if (set == map.sets.end()) return;
    for (const DiskId disk : set->second.target) objects[disk];  // also while it is away
    for (const DiskId disk : set->second.acting) objects[disk] += count;
  });
  json.key("disks").begin_array();
  for (const auto& [disk, count] : objects)
    json.begin_object().put_number("id", disk).put_number("objects", count).end_object();
  json.end_array();
}

Reply volumes_page(Context& context, SpVolumesPage request) {
  const Paging paging(request.page);
  const map::Map& map = context.map();
  const VolumeFacts facts(map);
  std::vector<ListedVolume> rows;
  SP_TRY(const ListedRows listed, listed_rows(context, Listed::volumes, {}));
  for (const map::Volume* const one : listed) {
    const map::Volume& volume = *one;
    ListedVolume row{&volume, shown_name(map, volume)};
    if (!paging.wants_all() && !paging.matches(searched_text(map, row))) continue;
    row.rank = rank_by(map, request.sort, facts, volume);
    rows.push_back(std::move(row));
  }
  const auto in_order = [&, by_template = request.sort == "template"](const auto& x,
                                                                      const auto& y) {
    const ListedVolume &a = request.descending ? y : x, &b = request.descending ? x : y;
    if (a.rank != b.rank) return a.rank < b.rank;
    if (by_template && a.volume->template_name != b.volume->template_name)
      return comes_before(a.volume->template_name, b.volume->template_name);
    return comes_before(a.name, b.name);
  };
  const auto [first, end] = paging.range(rows.size());
  const auto page = rows.begin() + static_cast<ptrdiff_t>(first);
  std::nth_element(rows.begin(), page, rows.end(), in_order);
  std::partial_sort(page, rows.begin() + static_cast<ptrdiff_t>(end), rows.end(), in_order);
  Json json;
  json.begin_object().put_number("all", listed.size()).put_number("total", rows.size());
  json.put_number("offset", first).key("rows").begin_array();
  for (size_t i = first; i < end; ++i) {
    put_listed(json.begin_object(), map, facts, *rows[i].volume);
    json.end_object();
  }
  return json.end_array().end_object().take();
}

Reply volume_overview(Context& context, SpVolumeOverview request) {
  SP_AWAIT(const Reports reports, context.reports());
  SP_CO_TRY(const map::Volume* const found, context.volume(request.volume));
  const map::Map& map = context.map();
  const map::Volume& volume = *found;
  Json json;
  put_listed(json.begin_object(), map, VolumeFacts(map), volume);
  put_limits(json, volume.limits);
  put_temporary_limits(json, volume);
  if (const map::Tenant* const tenant = map::limited_tenant_of(map, volume)) {
    put_rates(json.key("tenantLimits").begin_object(), tenant->rates);
    json.end_object();
  }
  json.key("keepDeletedSeconds").number(context.keep_deleted().count() / 1000);
  const std::set<GroupId> full = groups_on(map, shortages_of(reports));
  if (full.contains(volume.group)) json.put_boolean("disksNearlyFull", true);
  if (const auto group = map.groups.find(volume.group); group != map.groups.end())
    json.put_number("replication", group->second.copies);
  const VolumeId key = map::export_key(map, volume.id);
  put_exports(json.key("exports"), map, {key}, TargetReports(map, reports));
  if (const auto share = map.shares.find(key); share != map.shares.end())
    json.put("share", share->second.name);
  put_snapshots_of(json, context, volume.id, Paging(request.page), full);
  if (!context.caller().is_confined()) put_places_of(json, map, volume);
  co_return json.end_object().take();
}

}  // namespace

CallRows page_volume_calls() { return {volumes_page, volume_overview}; }

}  // namespace sp::mgmt
