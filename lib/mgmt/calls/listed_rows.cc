#include "mgmt/calls/listed_rows.h"

#include <algorithm>

#include "backup/volumecare/lookup.h"
#include "backup/volumecare/site_config.h"
#include "mgmt/planning/machines.h"
#include "mgmt/planning/related_rows.h"
#include "mgmt/planning/snapshot_source.h"

namespace sp::mgmt {

namespace {

using RowIds = std::set<VolumeId>;

// Its volumes, the snapshots of these, and its recovery points.
Result<RowIds> rows_of_machine(const map::Map& map, const VolumeIndex& index,
                               const care::Estate& estate, const std::string& called) {
  const auto name = care::find_entity(estate, called);
  if (!name.ok() && name.error().code() == Code::not_found) return RowIds();
  if (!name.ok()) return name.error();
  RowIds ids;
  std::vector<const care::Point*> points = care::all_points(estate, *name);
  if (const auto alive = estate.entities.find(*name); alive != estate.entities.end()) {
    points = care::history_of(estate, alive->second);
    for (const care::Row& volume : alive->second.volumes) {
      const auto id = static_cast<VolumeId>(volume.serial);
      ids.insert(id);
      ids.merge(snapshots_taken_of(map, index, id));
    }
  }
  for (const care::Point* const point : points)
    for (const care::Row& row : point->snapshots) ids.insert(static_cast<VolumeId>(row.serial));
  return ids;
}

// One set for each member of the filter that names something.
Result<std::vector<RowIds>> named_sets(Context& context, const VolumeIndex& index,
                                       const ListFilter& filter) {
  const map::Map& map = context.map();
  std::vector<RowIds> sets;
  if (!filter.name.empty()) {
    const map::Volume* const row = find_any_row(map, context.volume_names(), filter.name);
    sets.push_back(row == nullptr ? RowIds() : RowIds{row->id});
  }
  if (!filter.taken_of.empty()) {
    const auto volume = context.volume(filter.taken_of);
    sets.push_back(volume.ok() ? snapshots_taken_of(map, index, (*volume)->id) : RowIds());
  }
  if (filter.machine.empty() && filter.related_to.empty()) return sets;
  SP_TRY(const care::Config config, care_config_of(care_text_of(map)));
  const auto related_to = [&](const std::string& text) {
    RelatedRows related(map, index, config, &context.caller());
    related.add_called(text);
    return related;
  };
  if (!filter.related_to.empty()) sets.push_back(related_to(filter.related_to).ids());
  if (!filter.machine.empty()) {
    SP_TRY(sets.emplace_back(),
           rows_of_machine(map, index, related_to(filter.machine).estate(), filter.machine));
  }
  return sets;
}

// The shortest list of the index that has all rows of this kind which fit.
std::span<const VolumeId> fewest_candidates(const VolumeIndex& index, bool of_snapshots,
                                            const ListFilter& filter) {
  using By = VolumeIndex::By;
  std::span<const VolumeId> fewest =
      index.ids(VolumeIndex::key(of_snapshots ? By::snapshot : By::volume));
  const auto consider = [&](VolumeIndex::Key key) {
    if (index.ids(key).size() < fewest.size()) fewest = index.ids(key);
  };
  if (filter.tenant) consider(VolumeIndex::key(By::tenant, *filter.tenant));
  if (!filter.template_name.empty())
    consider(VolumeIndex::key(By::template_, filter.template_name));
  for (const auto& [name, value] : filter.tags)
    if (!value.empty())
      consider(VolumeIndex::key(of_snapshots ? By::snapshot_tag : By::volume_tag, name, value));
  return fewest;
}

bool fits_filter(const map::Map& map, const map::Volume& row, const ListFilter& filter) {
  const auto has_tag = [&row](const auto& tag) {
    return tag.second.empty() ? row.tags.contains(tag.first) : tag_of(row, tag.first) == tag.second;
  };
  return (!filter.tenant || row.tenant == *filter.tenant) &&
         (filter.template_name.empty() || row.template_name == filter.template_name) &&
         (filter.prefix.empty() || shown_name(map, row).starts_with(filter.prefix)) &&
         std::ranges::all_of(filter.tags, has_tag);
}

}  // namespace

Result<ListedRows> listed_rows(Context& context, Listed kind, const ListFilter& filter) {
  const map::Map& map = context.map();
  const VolumeIndex& index = context.index();
  SP_TRY(const std::vector<RowIds> sets, named_sets(context, index, filter));
  ListedRows rows;
  const auto add_fitting = [&](const auto& ids, bool of_snapshots) {
    for (const VolumeId id : ids) {
      const auto row = map.volumes.find(id);
      if (row != map.volumes.end() && fits_filter(map, row->second, filter) &&
          map::is_snapshot(map, id) == of_snapshots && is_shown(map, id) && context.sees(id) &&
          std::ranges::all_of(sets, [id](const RowIds& set) { return set.contains(id); }))
        rows.push_back(&row->second);
    }
  };
  for (const bool of_snapshots : {false, true}) {
    if (kind == (of_snapshots ? Listed::volumes : Listed::snapshots)) continue;
    sets.empty() ? add_fitting(fewest_candidates(index, of_snapshots, filter), of_snapshots)
                 : add_fitting(sets.front(), of_snapshots);
  }
  if (kind == Listed::both) std::ranges::sort(rows, {}, &map::Volume::id);
  return rows;
}

}  // namespace sp::mgmt
