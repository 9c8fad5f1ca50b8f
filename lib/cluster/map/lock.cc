#include "cluster/map/lock.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cluster/map/owner.h"
#include "cluster/map/snapshot_tags.h"
#include "platform/base/units.h"

namespace sp::map {

namespace {

constexpr uint64_t lock_minutes_max = uint64_t{1} << 40;

uint64_t minutes_in(std::string_view text) {
  const auto number = parse_number(text, lock_minutes_max);
  return number.ok() ? *number : 0;
}

// The other tags of the cluster itself are marks of holds, transfers and retention. The owner
// follows the volume.
bool describes_point(std::string_view key) {
  constexpr std::array<std::string_view, 7> own{"sp-from",  origin_tag, "sp-fetched", tier_copy_tag,
                                                "sp-order", home_tag,   stand_in_tag};
  return key.starts_with("sp-") ? std::ranges::count(own, key) != 0 : key != owner_tag;
}

std::string lock_time_text(int64_t seconds) {
  const int64_t minutes = seconds / 60;
  if (minutes < 120) return fmt::format("{}m", minutes);
  if (minutes < 48 * 60) return fmt::format("{}h", minutes / 60);
  return fmt::format("{}d", minutes / (24 * 60));
}

}  // namespace

std::string Lock::text() const { return fmt::format("{}:{}", end, minutes); }

Lock Lock::from_now(const Map& map, uint64_t minutes) {
  return {lock_clock(map) + minutes + 1, minutes};
}

uint64_t lock_clock(const Map& map) {
  const auto bucket = map.buckets.find(lock_bucket);
  if (bucket == map.buckets.end()) return 0;
  const auto count = bucket->second.pairs.find(lock_clock_key);
  return count == bucket->second.pairs.end() ? 0 : minutes_in(count->second);
}

Lock lock_in(const std::map<std::string, std::string>& tags) {
  const auto tag = tags.find(lock_tag);
  if (tag == tags.end()) return {};
  const std::string_view text = tag->second;
  const size_t colon = text.find(':');
  if (colon == text.npos) return {};
  return {minutes_in(text.substr(0, colon)), minutes_in(text.substr(colon + 1))};
}

int64_t locked_for_s(const Map& map, const Volume& row) {
  const uint64_t end = lock_in(row.tags).end;
  if (end == 0 || map.cluster.feature_level < level_of_locks || !is_snapshot(map, row.id)) return 0;
  return static_cast<int64_t>(end - std::min(end, lock_clock(map))) * 60;
}

bool is_locked(const Map& map, VolumeId id) {
  const auto row = map.volumes.find(id);
  return row != map.volumes.end() && locked_for_s(map, row->second) > 0;
}

Error locked_error(const Map& map, const Volume& row) {
  return {Code::refused,
          fmt::format("snapshot '{}' is part of a recovery point that is locked for {} more; see "
                      "LOCKS in sp-vcctl(8)",
                      row.name.empty() ? "~" + global_id_text(map, row.id) : row.name,
                      lock_time_text(locked_for_s(map, row)))};
}

Status check_not_locked(const Map& map, VolumeId id) {
  return is_locked(map, id) ? locked_error(map, map.volumes.at(id)) : Status();
}

Status check_date_of_locked(const Map& map, VolumeId id, int64_t delete_at_s) {
  if (delete_at_s == 0 || !is_locked(map, id)) return {};
  const int64_t before_s = map.lineages.at(id).delete_at_s;
  return before_s > 0 && delete_at_s >= before_s ? Status() : check_not_locked(map, id);
}

Status check_tags_of_locked(const Map& map, VolumeId id,
                            const std::map<std::string, std::string>& changes) {
  if (changes.empty() || !is_locked(map, id)) return {};
  const Volume& row = map.volumes.at(id);
  for (const auto& [key, value] : changes) {
    const auto old = row.tags.find(key);
    if (describes_point(key) && value != (old == row.tags.end() ? "" : old->second))
      return locked_error(map, row).with(fmt::format("tag '{}'", key.substr(0, 200)));
  }
  return {};
}

}  // namespace sp::map
