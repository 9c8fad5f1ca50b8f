#include "mgmt/planning/snapshot_source.h"

#include "api/fields.h"
#include "backup/volumecare/point.h"
#include "cluster/map/taken_of.h"
#include "mgmt/planning/volume_index.h"

namespace sp::mgmt {

namespace {

std::string text_of_tag(const map::Volume& row, const char* key) {
  const auto at = row.tags.find(key);
  return at == row.tags.end() ? "" : at->second;
}

}  // namespace

std::optional<map::GlobalId> volume_of_moved_point(const map::Volume& snapshot) {
  if (!snapshot.tags.contains(care::tag::copy)) return std::nullopt;
  const std::string had_id = text_of_tag(snapshot, care::tag::had_id);
  return api::parse_global_id("~" +
                              (had_id.empty() ? text_of_tag(snapshot, care::tag::volume) : had_id));
}

std::set<VolumeId> snapshots_taken_of(const map::Map& map, const VolumeIndex& index,
                                      VolumeId volume) {
  using By = VolumeIndex::By;
  std::set<VolumeId> ids;
  for (const auto key : {VolumeIndex::key(By::source, std::to_string(volume)),
                         VolumeIndex::key(By::word, map::global_id_text(map, volume))}) {
    for (const map::Volume* const row : index.rows(map, key))
      if (map::is_snapshot(map, row->id) &&
          (map.lineages.at(row->id).source == volume ||
           volume_of_moved_point(*row) == map::born_of(map, volume)))
        ids.insert(row->id);
  }
  return ids;
}

const map::Volume* row_born_here(const map::Map& map, const map::GlobalId& id) {
  const auto row = map.volumes.find(id.serial);
  return row != map.volumes.end() && map::born_of(map, id.serial) == id ? &row->second : nullptr;
}

map::GlobalId billed_volume_of(const map::Map& map, const map::Volume& snapshot) {
  if (const auto moved = volume_of_moved_point(snapshot)) return *moved;
  const std::string copy_of = text_of_tag(snapshot, care::tag::copy);
  const auto id = api::parse_global_id("~" + copy_of.substr(0, copy_of.rfind('.')));
  const map::Volume* const original = id ? row_born_here(map, *id) : nullptr;
  const bool has_original = original != nullptr && map::is_snapshot(map, original->id);
  return map::taken_of(map, has_original ? original->id : snapshot.id);
}

}  // namespace sp::mgmt
