#include "mgmt/planning/point_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "api/fields.h"
#include "backup/volumecare/point.h"
#include "backup/volumecare/site_config.h"

namespace sp::mgmt {

namespace {

using PointTags = std::map<std::string, std::string>;

// Retention counts whatever has the first tag, so new snapshots with it push older points out. A
// move to a lower tier replaces a point by whatever has the second.
bool makes_point(const PointTags& tags) {
  return std::ranges::any_of(std::array{care::tag::slot, care::tag::copy}, [&](const char* key) {
    const auto tag = tags.find(key);
    return tag != tags.end() && !tag->second.empty();
  });
}

// Null: it is no snapshot, or it is in the trash.
const map::Volume* living_snapshot(const map::Map& map, VolumeId id) {
  const auto row = map.volumes.find(id);
  const bool lives =
      row != map.volumes.end() && map::is_snapshot(map, id) && !map::is_in_trash(map, id);
  return lives ? &row->second : nullptr;
}

bool has_hold(const map::Volume& row) { return row.tags.contains(care::tag::hold); }

bool is_in_same_point(const map::Volume& a, const map::Volume& b) {
  return std::ranges::all_of(
      std::array{care::tag::slot, care::tag::entity, care::tag::time, care::tag::from},
      [&](const char* key) { return api::tag_of(a, key) == api::tag_of(b, key); });
}

// Those that are not in the trash, with `row`.
std::vector<const map::Volume*> snapshots_of_point(const map::Map& map, const VolumeIndex& index,
                                                   const map::Volume& row) {
  using By = VolumeIndex::By;
  const std::string_view entity = api::tag_of(row, care::tag::entity);
  auto rows = index.rows(map, entity.empty()
                                  ? VolumeIndex::key(By::snapshot)
                                  : VolumeIndex::key(By::snapshot_tag, care::tag::entity, entity));
  std::erase_if(rows, [&](const map::Volume* other) {
    return !is_in_same_point(row, *other) || living_snapshot(map, other->id) == nullptr;
  });
  return rows;
}

bool is_tier_copy_of(const map::Map& map, const map::Volume& copy, const map::Volume& original) {
  return api::tag_of(copy, care::tag::copy).starts_with(api::global_id(map, original.id) + ".");
}

// A move to a lower tier deletes the original or a spare copy, and the other one stays.
bool has_stand_in(const map::Map& map, const VolumeIndex& index, const map::Volume& row,
                  const std::vector<VolumeId>& going) {
  return std::ranges::any_of(snapshots_of_point(map, index, row), [&](const map::Volume* one) {
    const map::Volume& other = *one;
    if (std::ranges::count(going, other.id) != 0) return false;
    return is_tier_copy_of(map, row, other) ||
           (is_tier_copy_of(map, other, row) && (has_hold(other) || !has_hold(row)));
  });
}

Error held_error(const map::Map& map, const map::Volume& row) {
  const std::string name = api::shown_name(map, row);
  if (!row.tags.contains(care::tag::slot))
    return {Code::refused,
            fmt::format("'{}' is held: an administrator must first remove its tag {}", name,
                        care::tag::hold)};
  return {Code::refused,
          fmt::format("'{}' is part of a recovery point that is held: 'sp-vcctl release {} {}' "
                      "ends that",
                      name, care::entity_from_tag(api::tag_of(row, care::tag::entity)),
                      api::tag_of(row, care::tag::slot))};
}

Status check_none_held(const map::Map& map, const VolumeIndex& index,
                       const std::vector<VolumeId>& going) {
  std::vector<const map::Volume*> rows;
  for (const VolumeId id : going)
    if (const map::Volume* const row = living_snapshot(map, id)) rows.push_back(row);
  for (const map::Volume* const row : rows) {
    // Retention deletes thousands of whole points, which need no search.
    size_t count = 0;
    bool has_any_hold = false;
    for (const map::Volume* const other : rows) {
      if (!is_in_same_point(*row, *other)) continue;
      ++count;
      has_any_hold = has_any_hold || has_hold(*other);
    }
    if (!has_any_hold && api::tag_of(*row, care::tag::of) == std::to_string(count)) continue;
    if (is_held(map, index, row->id) && !has_stand_in(map, index, *row, going))
      return held_error(map, *row);
  }
  return {};
}

Status check_date_of_point(const map::Map& map, const VolumeIndex& index, VolumeId id,
                           int64_t delete_at_s) {
  const map::Volume* const row = living_snapshot(map, id);
  if (row == nullptr || delete_at_s == 0) return {};
  if (delete_at_s == map::with_last_child && is_of_point(map, id))
    return Error(Code::invalid,
                 fmt::format("bind: '{}' is part of a recovery point, which does not end with its "
                             "volume: set after-delete in its policy",
                             api::shown_name(map, *row)));
  return is_held(map, index, id) ? held_error(map, *row) : Status();
}

bool is_kept_for_admin(const map::Map& map, VolumeId id) {
  const map::Volume* const row = living_snapshot(map, id);
  return row != nullptr && (makes_point(row->tags) || has_hold(*row));
}

// A hold and an export take nothing from a point.
bool is_harmless_to_point(const map::UpdateVolume& update) {
  return !update.rename && !update.limits && std::ranges::all_of(update.tags, [](const auto& tag) {
    return tag.first.starts_with(api::site_tag::exported) ||
           (tag.first == care::tag::hold && !tag.second.empty());
  });
}

bool harms_point(const map::Map& map, const map::Command& command) {
  if (const auto* c = command.get_if<map::UpdateVolume>())
    return is_kept_for_admin(map, c->volume) && !is_harmless_to_point(*c);
  if (const auto* c = command.get_if<map::UpdateSnapshot>())
    return is_kept_for_admin(map, c->snapshot) && c->delete_at_s != 0;
  return std::ranges::any_of(deleted_by(command),
                             [&map](VolumeId id) { return is_kept_for_admin(map, id); });
}

bool creates_point(const map::Map& map, const map::Command& command) {
  if (const auto* c = command.get_if<map::CreateVolume>()) return makes_point(c->tags);
  if (const auto* c = command.get_if<map::CloneVolume>()) return makes_point(c->tags);
  if (const auto* c = command.get_if<map::UpdateVolume>()) return makes_point(c->tags);
  if (const auto* c = command.get_if<map::FreezeVolume>())
    return map.volumes.contains(c->volume) && makes_point(map.volumes.at(c->volume).tags);
  const auto* const cut = command.get_if<map::OpenCut>();
  return cut != nullptr && std::ranges::any_of(cut->items, makes_point, &map::OpenCut::Item::tags);
}

}  // namespace

std::vector<VolumeId> deleted_by(const map::Command& command) {
  if (const auto* c = command.get_if<map::DeleteVolume>()) return {c->volume};
  if (const auto* c = command.get_if<map::TrashVolume>()) return {c->volume};
  std::vector<VolumeId> ids;
  if (const auto* c = command.get_if<map::PurgeVolumes>())
    for (const map::Seen& seen : c->premise.volumes) ids.push_back(seen.volume);
  return ids;
}

bool is_of_point(const map::Map& map, VolumeId id) {
  const map::Volume* const row = living_snapshot(map, id);
  return row != nullptr && makes_point(row->tags);
}

bool is_held(const map::Map& map, const VolumeIndex& index, VolumeId snapshot) {
  const map::Volume* const row = living_snapshot(map, snapshot);
  if (row == nullptr) return false;
  if (has_hold(*row) || !row->tags.contains(care::tag::slot)) return has_hold(*row);
  return std::ranges::any_of(snapshots_of_point(map, index, *row),
                             [](const map::Volume* other) { return has_hold(*other); });
}

std::string why_points_need_admin(const map::Map& map, const map::Command& command) {
  if (harms_point(map, command))
    return "may not change, release or delete a recovery point or a held snapshot, which needs the "
           "role admin";
  if (creates_point(map, command))
    return fmt::format(
        "may not take a recovery point, which needs the role admin: take a snapshot without the "
        "tags {} and {}",
        care::tag::slot, care::tag::copy);
  return "";
}

Status check_points_stay(const map::Map& map, const VolumeIndex& index,
                         const map::Command& command) {
  if (const auto* c = command.get_if<map::UpdateSnapshot>())
    return check_date_of_point(map, index, c->snapshot, c->delete_at_s);
  if (const auto* c = command.get_if<map::RedateSnapshot>())
    return check_date_of_point(map, index, c->seen.volume, c->delete_at_s);
  return check_none_held(map, index, deleted_by(command));
}

}  // namespace sp::mgmt
