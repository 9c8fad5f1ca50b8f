#include "mgmt/requests/lock_checks.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/sites/home.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/lock.h"
#include "mgmt/planning/lock_rules.h"
#include "mgmt/planning/machines.h"
#include "mgmt/planning/point_rules.h"
#include "mgmt/requests/token_watch.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

// The snapshots of recovery points by their times, so that a new point costs no search of the map.
// A row that gets its tags after its creation is found after the next minute of the lock clock.
class PointsByTime {
 public:
  // A locked snapshot of this point; null: there is none.
  const map::Volume* find_locked(const map::Map& map, const care::PointKey& key) {
    if (const uint64_t minute = map::lock_clock(map); std::exchange(minute_, minute) != minute) {
      rows_.clear();
      last_ = 0;
    }
    for (auto at = map.volumes.upper_bound(last_); at != map.volumes.end(); ++at) {
      last_ = at->first;
      const auto time_s = parse_number(tag_of(at->second, care::tag::time), INT64_MAX);
      if (time_s.ok()) rows_.emplace(static_cast<int64_t>(*time_s), last_);
    }
    for (auto [at, end] = rows_.equal_range(key.time_s); at != end; ++at) {
      if (!map::is_locked(map, at->second)) continue;
      const map::Volume& row = map.volumes.at(at->second);
      if (care::point_key_of(sites::row_of(map, row)) == key) return &row;
    }
    return nullptr;
  }

 private:
  std::multimap<int64_t, VolumeId> rows_;
  VolumeId last_ = 0;
  uint64_t minute_ = 0;
};

// `before`: the row as it is, if it is a snapshot already.
Status check_joins_no_locked_point(Core& core, care::Row row,
                                   const std::map<std::string, std::string>& changes,
                                   const std::optional<care::PointKey>& before = std::nullopt) {
  for (const auto& [key, value] : changes) {
    row.tags.erase(key);
    if (!value.empty()) row.tags.emplace(key, value);
  }
  const std::optional<care::PointKey> key = care::point_key_of(row);
  if (!key || key == before) return {};
  const map::Volume* const locked = core.shared<PointsByTime>().find_locked(core.map(), *key);
  if (locked == nullptr) return {};
  return Error(Code::exists, fmt::format("recovery point {} exists already: {}", key->slot,
                                         map::locked_error(core.map(), *locked).message()));
}

Status check_no_snapshot_joins(Core& core, const map::Command& command) {
  const map::Map& map = core.map();
  if (!map.buckets.contains(map::lock_bucket)) return {};
  if (const auto* const cut = command.get_if<map::OpenCut>()) {
    const care::Row fresh{.global_id = map::global_id_text(map.cluster.id, 1)};
    for (const map::OpenCut::Item& item : cut->items)
      SP_CHECK(check_joins_no_locked_point(core, fresh, item.tags));
  }
  const auto* const freeze = command.get_if<map::FreezeVolume>();
  if (freeze != nullptr && map.volumes.contains(freeze->volume))
    return check_joins_no_locked_point(core, sites::row_of(map, map.volumes.at(freeze->volume)),
                                       {});
  const auto* const update = command.get_if<map::UpdateVolume>();
  if (update == nullptr || !map::is_snapshot(map, update->volume)) return {};
  const care::Row row = sites::row_of(map, map.volumes.at(update->volume));
  return check_joins_no_locked_point(core, row, update->tags, care::point_key_of(row));
}

Status check_bucket_is_open(const map::Map& map, const map::Command& command) {
  const auto* const set = command.get_if<map::SetBucket>();
  std::string_view name;
  if (set != nullptr) name = set->name;
  if (const auto* const c = command.get_if<map::CreateBucket>()) name = c->name;
  if (const auto* const c = command.get_if<map::DeleteBucket>()) name = c->name;
  if (name == map::lock_bucket || name == token_harm_bucket)
    return Error(Code::refused, fmt::format("only the cluster itself changes bucket '{}'", name));
  if (set == nullptr || name != care::config_bucket || !set->set.contains(care::config_key) ||
      map.cluster.feature_level >= map::level_of_locks)
    return {};
  const auto config = care_config_of(set->set.at(care::config_key));
  if (!config.ok()) return {};
  // Definitions came with the same release.
  const auto defines = [](const auto& policy) { return !policy.second.definition.empty(); };
  if (!has_locks(*config) && std::ranges::none_of(config->policies, defines)) return {};
  return Error(Code::refused,
               fmt::format("the key '{}' needs feature level {}: upgrade all "
                           "nodes, then run 'sp-node raise-level'",
                           has_locks(*config) ? "locked" : "definition", map::level_of_locks));
}

}  // namespace

Status check_locks_stay(Core& core, const map::Command& command) {
  const map::Map& map = core.map();
  SP_CHECK(check_bucket_is_open(map, command));
  if (const auto* const c = command.get_if<map::UpdateVolume>()) {
    if (c->tags.contains(map::lock_tag))
      return Error(Code::refused,
                   fmt::format("only the cluster itself changes the tag {}: see LOCKS in "
                               "sp-vcctl(8)",
                               map::lock_tag));
    SP_CHECK(map::check_tags_of_locked(map, c->volume, c->tags));
  }
  if (const auto* const c = command.get_if<map::UpdateSnapshot>())
    SP_CHECK(map::check_date_of_locked(map, c->snapshot, c->delete_at_s));
  for (const VolumeId id : deleted_by(command)) SP_CHECK(map::check_not_locked(map, id));
  return check_no_snapshot_joins(core, command);
}

}  // namespace sp::mgmt
