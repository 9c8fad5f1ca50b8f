#include "mgmt/planning/views.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/band_rules.h"
#include "cluster/map/busy.h"
#include "cluster/map/lock.h"
#include "cluster/map/loss_rules.h"
#include "cluster/map/owner.h"
#include "cluster/map/striping.h"
#include "mgmt/planning/band_state.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/snapshot_names.h"
#include "mgmt/planning/snapshot_source.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/planning/volume_index.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"

namespace sp::mgmt {

uint32_t server_number(ServiceId id) { return id.node + 1000u * (id.instance - 1u); }

uint64_t objects_of(const map::Volume& volume) {
  return (volume.size_bytes + limits::object_bytes - 1) / limits::object_bytes;
}

void put_limits(Json& json, const map::Limits& limits) {
  for (const auto& [name, value] :
       {std::pair<const char*, uint64_t>{"bw", limits.bytes_per_second}, {"iops", limits.iops}}) {
    if (value == 0)
      json.put(name, "-");
    else if (limits.iops_in_thousandths && name == std::string_view("iops"))
      json.key(name).raw(fmt::format("{}", static_cast<double>(value) / 1000));
    else
      json.put_number(name, value);
  }
  json.put("limitType", limits.per_gib ? "perGiB" : "total");
  // Others know nothing of it, and see it only where it is used.
  if (limits.guaranteed_iops != 0) json.put_number("guaranteedIops", limits.guaranteed_iops);
  put_rates(json, map::Limits{.fine = limits.fine}.for_size(0));
}

void put_rates(Json& json, const map::Rates& rates) {
  for (size_t which = 0; which < map::limit::count; ++which)
    if (rates[which] != 0) json.put_number(map::limit_kinds[which].member, rates[which]);
}

void put_temporary_limits(Json& json, const map::Volume& volume) {
  if (volume.temporary.length_s == 0) return;
  put_rates(json.key("temporaryLimits").begin_object(), volume.temporary.rates);
  json.key("until").number(volume.temporary.until_ms / 1000).end_object();
}

std::string_view policy_group(const std::string& name, const map::Template& row) {
  return name.empty() ? row.place_all : name;
}

SetState state_of(const map::Map& map, const map::DiskSet& set, uint32_t copies) {
  SetState state;
  state.set = &set;
  const bool primary_up = !set.acting.empty() && map.disk_serves(set.acting.front());
  state.serves = set.activated && primary_up;
  state.soon = !state.serves && primary_up;
  state.degraded = set.acting.size() < copies;
  state.recovering = !set.recovering.empty();
  state.migrating = std::any_of(set.acting.begin(), set.acting.end(), [&](DiskId disk) {
    return std::find(set.target.begin(), set.target.end(), disk) == set.target.end();
  });
  return state;
}

SetStates::SetStates(const map::Map& map) : map_(map) {
  for (const auto& [id, set] : map.sets) {
    const auto group = map.groups.find(id.group);
    if (group == map.groups.end() || id.index >= group->second.set_count) continue;
    auto& states = groups_[id.group];
    states.resize(group->second.set_count);
    states[id.index] = state_of(map, set, group->second.copies);
  }
  for (const auto& [id, band] : map.bands) add_band(band);
  for (const auto& [group, states] : groups_) find_troubles(group);
}

// Whether a volume has anything coded there is not in the map.
void SetStates::add_band(const map::Band& band) {
  const BandState of_band = state_of(map_, band);
  const uint32_t k = map::data_columns(band);
  auto& states = groups_[band.id.group];
  for (uint32_t position = 0; of_band.lacks > 0 && position < k; ++position) {
    const SetId set = map::set_of_band(band.id, k, position);
    if (set.index >= states.size()) continue;
    SetState& state = states[set.index];
    state.degraded = true;
    state.recovering = state.recovering || !of_band.filling.empty();
    state.band = &band;
    if (of_band.down && !map_.disk_serves(band.columns[position]))
      state.serves = state.soon = false;
  }
}

const std::vector<SetState>& SetStates::group(GroupId group) const {
  static const std::vector<SetState> none;
  const auto at = groups_.find(group);
  return at == groups_.end() ? none : at->second;
}

SetStates::Summary SetStates::of(const map::Volume& volume) const {
  Summary summary;
  summary.objects = objects_of(volume);
  const auto& states = group(volume.group);
  if (states.empty()) {
    summary.down = summary.objects;
    return summary;
  }
  const auto troubles = troubles_.find(volume.group);
  if (troubles == troubles_.end()) return summary;
  for (const Trouble& trouble : troubles->second) {
    const uint64_t objects = objects_on(map_, volume, states.size(), trouble.index);
    if (objects == 0) continue;
    const SetState& state = states[trouble.index];
    if (!state.serves && !state.soon) summary.down += objects;
    if (state.soon) summary.soon += objects;
    if (state.degraded) summary.degraded += objects;
    if (state.migrating) summary.migrating += objects;
    if (state.recovering) summary.recovering += objects;
    summary.down_disks.insert(trouble.down.begin(), trouble.down.end());
    summary.missing_disks.insert(trouble.missing.begin(), trouble.missing.end());
    summary.missing_target_disks.insert(trouble.missing_target.begin(),
                                        trouble.missing_target.end());
  }
  return summary;
}

void SetStates::find_troubles(GroupId group) {
  const auto& states = groups_.at(group);
  for (size_t index = 0; index < states.size(); ++index) {
    const SetState& state = states[index];
    if (state.serves && !state.degraded && !state.migrating && !state.recovering) continue;
    Trouble& trouble = troubles_[group].emplace_back();
    trouble.index = static_cast<uint16_t>(index);
    if (state.set == nullptr || (state.serves && !state.degraded)) continue;
    if (state.band != nullptr) {
      const BandState of_band = state_of(map_, *state.band);
      trouble.down = of_band.away;
      if (of_band.down) trouble.missing = of_band.away;
    }
    for (const auto* disks : {&state.set->acting, &state.set->base, &state.set->target}) {
      for (const DiskId disk : *disks) {
        if (map_.disk_serves(disk)) continue;
        trouble.down.insert(disk);
        if (disks == &state.set->target)
          trouble.missing_target.insert(disk);
        else if (!state.serves)
          trouble.missing.insert(disk);
      }
    }
  }
}

uint64_t objects_on(const map::Map& map, const map::Volume& volume, uint64_t set_count,
                    uint64_t index) {
  const uint64_t objects = objects_of(volume);
  if (objects == 0) return 0;
  const uint64_t first = map::striping_of(map, volume).first.index;  // object i: first + i
  const uint64_t modulus =
      modulus_of(static_cast<uint32_t>(index), static_cast<uint32_t>(set_count));
  const uint64_t distance = (index - first) & (modulus - 1);
  return distance < objects ? (objects - distance - 1) / modulus + 1 : 0;
}

bool Parents::is_seen(VolumeId volume) const {
  return viewer_ == nullptr || is_seen_by(map_, *viewer_, volume);
}

bool Parents::is_held(VolumeId volume) const {
  return viewer_ == nullptr || is_held_by(map_, *viewer_, volume);
}

namespace {

constexpr char rebase_tag_prefix[] = "sp-base.";

uint64_t highest_parent_layer(const map::Map& map, VolumeId volume) {
  const auto row = map.volumes.find(volume);
  if (row == map.volumes.end()) return UINT64_MAX;
  const auto& tags = row->second.tags;
  const auto first = tags.lower_bound(rebase_tag_prefix);
  if (first == tags.end() || !first->first.starts_with(rebase_tag_prefix)) return UINT64_MAX;
  const auto tag = tags.find(rebase_tag(map, volume));
  if (tag == tags.end()) return UINT64_MAX;
  const auto layer = parse_number(tag->second, UINT32_MAX);
  return layer.ok() ? *layer : UINT64_MAX;
}

}  // namespace

std::string rebase_tag(const map::Map& map, VolumeId snapshot) {
  return rebase_tag_prefix + global_id(map, snapshot);
}

// Of several snapshots with one layer, the newest counts.
std::string Parents::of(VolumeId volume) const {
  const uint64_t highest = highest_parent_layer(map_, volume);
  VolumeId layer = map::layer_of(map_, volume);
  while ((layer = map::parent_of(map_, layer)) != 0) {
    if (layer > highest) continue;
    const auto rows =
        index_.rows(map_, VolumeIndex::key(VolumeIndex::By::layer, std::to_string(layer)));
    for (auto row = rows.rbegin(); row != rows.rend(); ++row)
      if (const VolumeId id = (*row)->id;
          map::layer_of(map_, id) == layer && is_shown(map_, id) && is_seen(id))
        return shown_name(map_, **row);
  }
  return "";
}

uint64_t freed_without(const Usage& usage, VolumeId volume) {
  const auto found = usage.alone.find(volume);
  return found == usage.alone.end() ? 0 : found->second;
}

namespace {

std::string name_or_id(const map::Map& map, const Parents& parents, VolumeId id) {
  const auto row = map.volumes.find(id);
  if (row != map.volumes.end() && parents.is_seen(id)) return shown_name(map, row->second);
  return "~" + global_id(map, id);
}

// Why a snapshot could not be deleted now, or, when it is bound, is not.
std::string kept_by(const map::Map& map, const Parents& parents, const map::Lineage& snapshot) {
  if (!parents.is_held(snapshot.volume)) return "";
  const auto name_of = [&](VolumeId id) { return name_or_id(map, parents, id); };
  if (const std::string how = exported_text(map, snapshot.volume); !how.empty())
    return "it is " + how;
  const auto attached = map.attachments.lower_bound({snapshot.volume, 0});
  if (attached != map.attachments.end() && attached->first.first == snapshot.volume)
    return "client " + std::to_string(attached->first.second) + " has it attached";
  if (const map::Move* const move = map::move_that_needs(map, snapshot.volume))
    return "volume " + name_of(move->volume) + " is being moved";
  if (snapshot.delete_at_s != map::with_last_child) return "";
  if (snapshot.source != snapshot.volume && map.volumes.contains(snapshot.source))
    return "volume " + name_of(snapshot.source) + " is there still";
  return map.layers.at(snapshot.layer).children != 0 ? "volumes stand on it" : "";
}

std::string source_name_of(const map::Map& map, const Parents& parents,
                           const map::Volume& snapshot) {
  const auto moved = volume_of_moved_point(snapshot);
  if (!moved) return name_or_id(map, parents, map.lineages.at(snapshot.id).source);
  const map::Volume* const row = row_born_here(map, *moved);
  return row != nullptr ? name_or_id(map, parents, row->id)
                        : "~" + global_id(moved->cluster, moved->serial);
}

// What SnapshotSummary has more than VolumeSummary.
void put_snapshot(Json& json, const map::Map& map, const Parents& parents,
                  const map::Volume& snapshot) {
  const map::Lineage& lineage = map.lineages.at(snapshot.id);
  json.put_boolean("snapshot", true).put_boolean("autoName", is_made_name(snapshot.name));
  json.put("onVolume", source_name_of(map, parents, snapshot));
  if (lineage.delete_at_s > 0)
    json.put_number("targetDeleteDate", static_cast<uint64_t>(lineage.delete_at_s));
  put_lock(json, map, snapshot);
  json.put_boolean("bound", lineage.delete_at_s == map::with_last_child);
  json.put("backupOfGlobalId", global_id_of(identity_of(map, snapshot)));
  json.put("keptBy", kept_by(map, parents, lineage));
  json.put_boolean("transient", map::move_that_needs(map, snapshot.id) != nullptr);
  for (const char* never : {"deleted", "recoveringFromRemote"}) json.put_boolean(never, false);
}

}  // namespace

void put_lock(Json& json, const map::Map& map, const map::Volume& snapshot) {
  if (const int64_t left_s = map::locked_for_s(map, snapshot)) json.key("lockedFor").number(left_s);
}

void put_losses(Json& json, const map::Map& map, const map::Volume& volume) {
  if (!map::has_lost_since(map, volume.group, 0)) return;
  if (map::has_lost_since(map, volume.group, volume.created_ms))
    json.put_boolean("olderThanLoss", true);
  if (map::stands_on_loss(map, volume)) json.put_boolean("standsOnLoss", true);
}

void put_volume(Json& json, const map::Map& map, const Parents& parents,
                const map::Volume& volume) {
  static const map::Template nothing;
  const auto at = map.templates.find(volume.template_name);
  const map::Template& row = at == map.templates.end() ? nothing : at->second;
  put_limits(json, volume.limits);
  put_temporary_limits(json, volume);
  json.put("clusterId", location_id(map.cluster.id));
  const auto own = map.system_members.find(map.cluster.id);
  const bool is_member = own != map.system_members.end() && own->second.is_listed();
  const std::string& cluster = is_member ? own->second.name : map.cluster.name;
  if (cluster.size() <= 64) json.put("clusterName", cluster);
  json.put_number("creationTimestamp",
                  static_cast<uint64_t>(std::max<int64_t>(volume.created_ms, 0)) / 1000);
  json.put("globalId", global_id(map, volume.id)).put("name", shown_name(map, volume));
  json.put_number("objectsCount", objects_of(volume)).put("parentName", parents.of(volume.id));
  json.put("placeAll", row.place_all)
      .put("placeHead", policy_group(row.place_head, row))
      .put("placeTail", policy_group(row.place_tail, row));
  json.put_number("replication", row.copies).put_number("size", volume.size_bytes);
  json.key("tags").begin_object();
  for (const auto& [name, value] : volume.tags) json.put(name, value);
  json.end_object();
  json.put("templateName", volume.template_name).put_number("visibleVolumeId", volume.id);
  json.put_number("vagId", volume.group);
  put_owner(json, map, volume);
  put_losses(json, map, volume);
  if (map::is_snapshot(map, volume.id)) return put_snapshot(json, map, parents, volume);
  if (const std::string busy = map::busy_text(map, volume.id); !busy.empty())
    json.put("busy", busy);
}

void put_owner(Json& json, const map::Map& map, const map::Volume& volume) {
  if (volume.tenant.empty()) return;
  json.put("tenant", volume.tenant);
  if (const uint32_t generation = map::owner_named(map, volume.tenant).generation)
    json.put_number("tenantGeneration", generation);
}

}  // namespace sp::mgmt
