#include "backup/volumecare/point.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "backup/volumecare/freezing.h"
#include "cluster/map/machine_tags.h"
#include "cluster/map/snapshot_tags.h"
#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::care {

namespace {

constexpr std::string_view lone_volume = "volume=";
constexpr uint64_t time_s_max = 253'402'300'799;  // the end of the year 9999

int64_t seconds_in(std::string_view text) {
  const auto number = parse_number(text, time_s_max);
  return number.ok() ? static_cast<int64_t>(*number) : 0;
}

std::string site_of(const Row& snapshot) {
  const std::string_view from = snapshot.tag(tag::from);
  const bool is_copy = from.empty() && snapshot.tags.contains(tag::origin);
  return is_copy && !SP_PLANTED_BUG(care_counts_copies) ? site_of_copies : std::string(from);
}

// The id of the cluster that has taken the snapshot, or the original of a copy. Two members of a
// system can take points with the same tags in one second.
std::string cluster_of_origin(const Row& snapshot) {
  const std::string_view origin =
      snapshot.tag(snapshot.tags.contains(tag::origin) ? tag::origin : tag::copy);
  return std::string(map::cluster_that_took(snapshot.global_id, origin));
}

// A second snapshot with the tags of one of the point is somebody's own, and no part of it.
void sort_snapshots(Point& point) {
  std::vector<Row>& rows = point.snapshots;
  std::sort(rows.begin(), rows.end(), [](const Row& a, const Row& b) {
    return std::tuple(is_definition(a), a.tag(tag::volume), a.serial) <
           std::tuple(is_definition(b), b.tag(tag::volume), b.serial);
  });
  const auto same_volume = [](const Row& a, const Row& b) {
    return a.tag(tag::volume) == b.tag(tag::volume);
  };
  if (!SP_PLANTED_BUG(care_counts_copies))
    rows.erase(std::unique(rows.begin(), rows.end(), same_volume), rows.end());
  for (const Row& row : rows) {
    point.arrived_s = std::max(point.arrived_s, row.created_s);
    point.serial = std::max(point.serial, order_of(row));
  }
}

// A move to another member gives new serials, and higher ones to the snapshots on a lower tier than
// to newer points. So the time decides among the points that have come with such snapshots.
void sort_moved_points(Series::iterator begin, Series::iterator end) {
  const auto has_moved = [](const Row& row) {
    return row.tags.contains(tag::order) && order_of(row) == row.serial;
  };
  while (end != begin && std::ranges::none_of((end - 1)->snapshots, has_moved)) --end;
  std::stable_sort(begin, end, [](const Point& a, const Point& b) { return a.time_s < b.time_s; });
}

// Given oldest first, by time.
void sort_points(Series& series) {
  const auto fetched = std::stable_partition(
      series.begin(), series.end(), [](const Point& point) { return point.has_tag(tag::fetched); });
  if (!SP_PLANTED_BUG(care_orders_by_clock))
    std::sort(fetched, series.end(),
              [](const Point& a, const Point& b) { return a.serial < b.serial; });
  sort_moved_points(fetched, series.end());
  std::reverse(series.begin(), series.end());
}

// Makes a series of each machine that has had the name. `today`: null: none has it here.
void add_machines(Points& points, const SeriesId& id, Series all, const VolumeSet* today) {
  if (SP_PLANTED_BUG(care_groups_by_label)) {
    points.emplace(id, std::move(all));
    return;
  }
  std::vector<const Point*> pointers;
  pointers.reserve(all.size());
  for (const Point& point : all) pointers.push_back(&point);
  const std::vector<VolumeGroup> groups = groups_by_volumes(pointers, today);
  size_t last = 0;
  // The last point of a deleted machine may arrive after the first one of the next.
  for (size_t i = 1; !id.site.empty() && i < groups.size(); ++i)
    if (all[groups[i].indexes[0]].time_s > all[groups[last].indexes[0]].time_s) last = i;
  for (size_t i = 0; i < groups.size(); ++i) {
    if (groups[i].indexes.empty()) continue;
    Series& series = points[{id.entity, id.site, i == last ? 0 : all[groups[i].indexes[0]].serial}];
    for (const size_t index : groups[i].indexes)
      series.emplace_back(std::move(all[index])).earlier = i != last;
  }
}

}  // namespace

std::string_view Row::tag(std::string_view key) const {
  const auto at = tags.find(key);
  return at == tags.end() ? std::string_view() : at->second;
}

const std::vector<std::string>& row_members() {
  static const std::vector<std::string> members = {"visibleVolumeId",
                                                   "name",
                                                   "globalId",
                                                   "templateName",
                                                   "size",
                                                   "tags",
                                                   "creationTimestamp",
                                                   "targetDeleteDate",
                                                   "iops",
                                                   "bw",
                                                   "limitType",
                                                   "guaranteedIops",
                                                   "readIops",
                                                   "writeIops",
                                                   "readBw",
                                                   "writeBw",
                                                   "burstIops",
                                                   "burstBw",
                                                   "burstSeconds",
                                                   "olderThanLoss",
                                                   "standsOnLoss",
                                                   "tenant",
                                                   "tenantGeneration",
                                                   "lockedFor"};
  return members;
}

std::string limits_text(std::string_view iops, std::string_view bytes, std::string_view type,
                        std::string_view guaranteed, const map::FineLimits& fine) {
  const auto number = [](std::string_view text) {
    return std::string(text.empty() || text == "-" ? "0" : text);
  };
  if (number(iops) == "0" && number(bytes) == "0" && number(guaranteed) == "0" && fine.empty())
    return "";
  std::string text =
      number(iops) + ":" + number(bytes) + ":" + std::string(type) + ":" + number(guaranteed);
  if (fine.empty()) return text;
  for (const uint64_t value : fine.values) text += ":" + std::to_string(value);
  return text;
}

std::string_view key_of(const Row& volume) {
  const std::string_view inherited = volume.tag(tag::id);
  return inherited.empty() ? volume.global_id : inherited;
}

VolumeMark mark_of_volume(const Row& volume) {
  const bool inherits = !volume.tag(tag::id).empty();
  return {std::string(key_of(volume)),
          inherits ? seconds_in(volume.tag(tag::born)) : volume.created_s};
}

VolumeMark mark_of_snapshot(const Row& snapshot) {
  VolumeMark mark{std::string(snapshot.tag(tag::volume)), seconds_in(snapshot.tag(tag::born))};
  // No id comes twice within the life of a cluster, so only a copy can be of another life.
  const std::string_view origin = snapshot.tag(tag::origin);
  if (const int64_t taken_s = seconds_in(origin.substr(origin.rfind('.') + 1));
      mark.born_s == 0 && taken_s != 0)
    mark.seen_s = taken_s;
  return mark;
}

uint64_t order_of(const Row& snapshot) {
  const std::string_view text = snapshot.tag(tag::order);
  const size_t colon = text.find(':');
  if (colon == text.npos || text.substr(colon + 1) != std::to_string(snapshot.serial))
    return snapshot.serial;
  const auto first = parse_number(text.substr(0, colon), snapshot.serial);
  return first.ok() ? *first : snapshot.serial;
}

std::string entity_of(const Row& volume, const std::vector<std::string>& groups) {
  const std::string label =
      map::machine_label(groups, [&volume](std::string_view key) { return volume.tag(key); });
  return label.empty() ? std::string(lone_volume).append(key_of(volume)) : label;
}

bool is_machine(std::string_view entity) { return !entity.starts_with(lone_volume); }

// ':' stands for '='. '_' escapes: "_." is '+', "_:" is ':', "__" is '_'.
std::string entity_tag(std::string_view entity) {
  std::string text;
  for (const char c : entity) {
    if (c == '+' || c == ':' || c == '_') text += '_';
    text += c == '=' ? ':' : c == '+' ? '.' : c;
  }
  return text;
}

std::string entity_from_tag(std::string_view text) {
  std::string entity;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '_' && i + 1 < text.size())
      entity += text[++i] == '.' ? '+' : text[i];
    else
      entity += text[i] == ':' ? '=' : text[i];
  }
  return entity;
}

bool Point::whole() const {
  return SP_PLANTED_BUG(care_counts_copies) ? snapshots.size() == of : snapshots.size() >= of;
}

bool is_definition(const Row& snapshot) {
  return snapshot.tag(tag::volume).ends_with(definition_ending);
}

std::span<const Row> Point::disks() const {
  size_t count = snapshots.size();
  while (count > 1 && is_definition(snapshots[count - 1])) --count;
  return {snapshots.data(), count};
}

const Row* Point::definition() const {
  return disks().size() < snapshots.size() ? &snapshots.back() : nullptr;
}

bool Point::is_untouched_by_loss() const {
  return std::ranges::none_of(
      snapshots, [](const Row& row) { return row.older_than_loss || row.stands_on_loss; });
}

bool Point::may_lack_data() const {
  return std::ranges::any_of(snapshots, [](const Row& row) {
    return row.older_than_loss || (row.stands_on_loss && row.tags.contains(tag::origin));
  });
}

int64_t Point::locked_s() const {
  int64_t longest_s = 0;
  for (const Row& row : snapshots) longest_s = std::max(longest_s, row.locked_s);
  return longest_s;
}

bool Point::has_tag(std::string_view key) const {
  return std::any_of(snapshots.begin(), snapshots.end(),
                     [&](const Row& row) { return row.tags.contains(key); });
}

const Row* Point::of_volume(std::string_view key) const {
  const auto at = std::find_if(snapshots.begin(), snapshots.end(),
                               [&](const Row& row) { return row.tag(tag::volume) == key; });
  return at == snapshots.end() ? nullptr : &*at;
}

const Row* Point::of_volume(const VolumeMark& mark) const {
  const Row* const row = of_volume(mark.key);
  return row != nullptr && is_same(mark_of_snapshot(*row), mark) ? row : nullptr;
}

bool Point::is_at(const std::string& other_site) const {
  return std::any_of(
      snapshots.begin(), snapshots.end(),
      [key = tag::base + other_site](const Row& row) { return row.tag(key) == "there"; });
}

VolumeSet volumes_of(const Point& point) {
  VolumeSet volumes;
  for (const Row& snapshot : point.disks()) volumes.add(mark_of_snapshot(snapshot));
  return volumes;
}

bool is_same(const Point& a, const Point& b) {
  return std::tie(a.entity, a.slot, a.time_s) == std::tie(b.entity, b.slot, b.time_s) &&
         volumes_of(a).overlaps(volumes_of(b));
}

std::vector<VolumeGroup> groups_by_volumes(const std::vector<const Point*>& points,
                                           const VolumeSet* seed) {
  std::vector<VolumeGroup> groups;
  if (seed != nullptr) groups.push_back({*seed});
  std::vector<size_t> joined(groups.size());  // the group that each has become part of, or itself
  const auto group_at = [&joined](size_t at) {
    while (joined[at] != at) at = joined[at];
    return at;
  };
  std::map<std::string_view, std::set<size_t>> by_key;
  for (size_t index = 0; index < points.size(); ++index) {
    const VolumeSet volumes = volumes_of(*points[index]);
    std::set<size_t> met;
    if (seed != nullptr && seed->overlaps(volumes)) met.insert(0);
    for (const Row& snapshot : points[index]->snapshots)
      for (const size_t at : by_key[snapshot.tag(tag::volume)])
        if (groups[group_at(at)].volumes.overlaps(volumes)) met.insert(group_at(at));
    if (met.empty()) {
      met.insert(joined.emplace_back(groups.size()));
      groups.emplace_back();
    }
    const size_t first = *met.begin();
    VolumeGroup& group = groups[first];
    for (const size_t other : met) {
      if (other == first) continue;
      const VolumeGroup taken = std::exchange(groups[other], {});
      group.volumes.add(taken.volumes);
      group.indexes.insert(group.indexes.end(), taken.indexes.begin(), taken.indexes.end());
      joined[other] = first;
    }
    group.volumes.add(volumes);
    group.indexes.push_back(index);
    for (const Row& snapshot : points[index]->snapshots)
      by_key[snapshot.tag(tag::volume)].insert(first);
  }
  std::vector<VolumeGroup> left;
  for (size_t at = 0; at < groups.size(); ++at) {
    std::sort(groups[at].indexes.begin(), groups[at].indexes.end());
    if (joined[at] == at) left.push_back(std::move(groups[at]));
  }
  return left;
}

std::optional<PointKey> point_key_of(const Row& snapshot) {
  const std::string_view slot = snapshot.tag(tag::slot), entity = snapshot.tag(tag::entity);
  if (slot.empty() || entity.empty() || snapshot.tag(tag::volume).empty()) return std::nullopt;
  const auto time = parse_number(snapshot.tag(tag::time), time_s_max);
  if (!time.ok() || !parse_number(snapshot.tag(tag::of), UINT32_MAX).ok()) return std::nullopt;
  return PointKey{site_of(snapshot), entity_from_tag(entity), static_cast<int64_t>(*time),
                  std::string(slot), cluster_of_origin(snapshot)};
}

Points points_of(std::vector<Row> snapshots, const VolumesByEntity& today) {
  std::map<SeriesId, std::map<std::tuple<int64_t, std::string, std::string>, Point>> found;
  for (Row& row : snapshots) {
    const std::optional<PointKey> key = point_key_of(row);
    if (!key) continue;
    Point& point = found[{key->entity, key->site}][{key->time_s, key->slot, key->cluster}];
    if (point.snapshots.empty())
      point = {key->site, key->entity, key->slot, std::string(row.tag(tag::policy)), key->time_s};
    point.of =
        std::max(point.of, static_cast<uint32_t>(*parse_number(row.tag(tag::of), UINT32_MAX)));
    point.snapshots.push_back(std::move(row));
  }
  Points points;
  for (auto& [id, by_time] : found) {
    Series all;
    for (auto& [when, point] : by_time) sort_snapshots(all.emplace_back(std::move(point)));
    sort_points(all);
    const auto volumes = id.site.empty() ? today.find(id.entity) : today.end();
    add_machines(points, id, std::move(all), volumes == today.end() ? nullptr : &volumes->second);
  }
  return points;
}

const Point* newest_whole(const Series& series) {
  const auto at =
      std::find_if(series.begin(), series.end(), [](const Point& point) { return point.whole(); });
  return at == series.end() ? nullptr : &*at;
}

const Point* newest_undated(const Series* series) {
  if (series == nullptr) return nullptr;
  const auto at = std::ranges::find_if(
      *series, [](const Point& point) { return point.snapshots[0].delete_at_s == 0; });
  return at == series->end() ? nullptr : &*at;
}

std::string volume_name_of(const Row& snapshot) {
  std::string name(snapshot.tag(tag::name));
  if (name.starts_with('.')) name[0] = '#';
  return name;
}

std::string volume_id_of(const Row& snapshot) {
  return std::string(snapshot.tag(snapshot.tags.contains(tag::had_id) ? tag::had_id : tag::volume));
}

Tags volume_tags_of(const Row& snapshot) {
  Tags tags = snapshot.tags;
  std::erase_if(tags, [](const auto& pair) { return pair.first.starts_with("sp-"); });
  for (const char* own : {tag::entity, tag::slot, tag::time, tag::of, tag::volume, tag::name,
                          tag::limits, tag::last, tag::had_id, tag::sent_unfrozen, map::owner_tag})
    tags.erase(own);
  if (snapshot.tags.contains(tag::home)) tags.erase(map::template_tag);
  tags.insert_or_assign(tag::id, std::string(snapshot.tag(tag::volume)));
  return tags;
}

std::vector<std::string> bases_of(const Row& snapshot) {
  return sites_in_tags(snapshot, tag::base);
}

std::vector<std::string> sites_in_tags(const Row& snapshot, std::string_view prefix) {
  std::vector<std::string> sites;
  for (auto at = snapshot.tags.lower_bound(prefix);
       at != snapshot.tags.end() && at->first.starts_with(prefix); ++at)
    sites.push_back(at->first.substr(prefix.size()));
  return sites;
}

}  // namespace sp::care
