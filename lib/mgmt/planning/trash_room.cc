#include "mgmt/planning/trash_room.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "mgmt/planning/holdings.h"
#include "mgmt/planning/settings.h"
#include "mgmt/planning/views.h"
#include "platform/base/limits.h"

namespace sp::mgmt {

namespace {

constexpr double negligible_part_of_disk = 0.001;
constexpr double negligible_when_critical_bytes_max = 1 << 20;
constexpr size_t early_deletions_kept = 1000;
constexpr int64_t early_deletion_shown_ms = 86'400'000;

std::string sortable_seconds(int64_t time_ms) {
  return fmt::format("{:010}", std::max<int64_t>(time_ms, 0) / 1000);
}

}  // namespace

Shortages shortages_of(const std::vector<member::ServiceReport>& reports) {
  const auto percent_of = [](uint64_t used, uint64_t all) {
    return all == 0 ? 0 : used * 100 / all;
  };
  Shortages shortages;
  for (const auto& service : reports) {
    for (const member::DiskReport& disk : service.report.disks) {
      const uint64_t of_objects = percent_of(disk.objects_used, disk.objects_total);
      const uint64_t percent =
          std::max(percent_of(disk.blocks_used, disk.blocks_total), of_objects);
      if (percent < limits::fill_percent_warning) continue;
      const uint64_t enough = disk.blocks_total / 100 * (limits::fill_percent_warning - 1);
      const uint64_t beyond = disk.blocks_used - std::min(disk.blocks_used, enough);
      Shortage& shortage = shortages[disk.disk];
      shortage.excess_bytes =
          static_cast<double>(std::max<uint64_t>(beyond, 1)) * limits::block_bytes;
      shortage.is_critical = percent >= limits::fill_percent_critical;
      // Few bytes can occupy many objects.
      if (of_objects >= limits::fill_percent_warning) continue;
      const double part =
          static_cast<double>(disk.blocks_total) * limits::block_bytes * negligible_part_of_disk;
      shortage.negligible_bytes =
          shortage.is_critical ? std::min(part, negligible_when_critical_bytes_max) : part;
    }
  }
  return shortages;
}

std::map<DiskId, double> disk_shares_of(const map::Map& map, GroupId group) {
  std::map<DiskId, double> shares;
  const auto row = map.groups.find(group);
  if (row == map.groups.end()) return shares;
  for (auto at = map.sets.lower_bound({group, 0}); at != map.sets.end() && at->first.group == group;
       ++at)
    for (const DiskId disk : at->second.acting) shares[disk] += 1.0 / row->second.set_count;
  return shares;
}

std::set<GroupId> groups_on(const map::Map& map, const Shortages& shortages) {
  std::set<GroupId> groups;
  if (shortages.empty()) return groups;
  const auto is_short = [&shortages](DiskId disk) { return shortages.contains(disk); };
  for (const auto& [id, set] : map.sets)
    if (std::ranges::any_of(set.acting, is_short)) groups.insert(id.group);
  return groups;
}

std::set<VolumeId> negligible_trash(const map::Map& map, Shortages shortages, const Usage* usage) {
  std::optional<Holdings> holdings;
  if (usage != nullptr) holdings.emplace(map, *usage);
  std::set<std::pair<uint64_t, VolumeId>> by_bytes;
  std::map<VolumeId, size_t> entries_of_root;
  for (const auto& [id, row] : map.trash) {
    const map::Volume& volume = map.volumes.at(id);
    ++entries_of_root[volume.root];
    by_bytes.emplace(
        holdings ? std::max(holdings->of(id).stored, freed_without(*usage, id)) : volume.size_bytes,
        id);
  }
  std::map<GroupId, std::map<DiskId, double>> shares;
  std::set<VolumeId> negligible;
  for (const auto& [bytes, id] : by_bytes) {
    const map::Volume& volume = map.volumes.at(id);
    const auto [of_group, is_new] = shares.try_emplace(volume.group);
    if (is_new) of_group->second = disk_shares_of(map, volume.group);
    // Servers do not count the data that only several related entries see.
    const bool may_hold_more = entries_of_root[volume.root] > 1;
    bool matters = false;
    for (const auto& [disk, share] : of_group->second) {
      const auto full = shortages.find(disk);
      if (full == shortages.end()) continue;
      Shortage& left = full->second;
      left.negligible_bytes -= share * static_cast<double>(bytes);
      matters = matters || left.negligible_bytes <= 0 || (left.is_critical && may_hold_more);
    }
    if (!matters) negligible.insert(id);
  }
  return negligible;
}

std::set<DiskId> disks_with_trash(const map::Map& map, const Usage* usage) {
  if (map.trash.empty()) return {};
  if (usage != nullptr && !usage->missing.empty()) usage = nullptr;
  Shortages all;
  for (const auto& [id, disk] : map.disks)
    all[id].negligible_bytes = static_cast<double>(disk.capacity_bytes) * negligible_part_of_disk;
  const std::set<VolumeId> spared = negligible_trash(map, std::move(all), usage);
  std::set<GroupId> groups;
  for (const auto& [id, row] : map.trash)
    if (!spared.contains(id)) groups.insert(map.volumes.at(id).group);
  std::set<DiskId> disks;
  for (const GroupId group : groups)
    for (const auto& [disk, share] : disk_shares_of(map, group)) disks.insert(disk);
  return disks;
}

EarlyDeletion early_deletion_of(const map::Map& map, VolumeId entry, int64_t now_ms) {
  const std::string id = "~" + global_id(map, entry);
  const std::string& name = map.trash.at(entry).name;
  return {sortable_seconds(now_ms) + id, name.empty() ? id : name};
}

map::SetBucket record_early_deletions(const map::Map& map,
                                      const std::vector<EarlyDeletion>& added) {
  map::SetBucket command{.name = emptied_bucket};
  const Pairs& before = pairs_of(map, command.name);
  size_t count = before.size() + added.size();
  for (auto at = before.begin(); at != before.end() && count > early_deletions_kept; ++at, --count)
    command.set[at->first] = "";
  for (const EarlyDeletion& one : added) command.set[one.key] = one.name;
  return command;
}

void find_early_deletions(const map::Map& map, int64_t now_ms, Findings& findings) {
  const auto bucket = map.buckets.find(emptied_bucket);
  if (bucket == map.buckets.end()) return;
  const Pairs& pairs = bucket->second.pairs;
  const std::string since = sortable_seconds(now_ms - early_deletion_shown_ms);
  std::vector<std::string> newest;
  for (auto at = pairs.rbegin(); at != pairs.rend() && at->first >= since; ++at)
    newest.push_back(at->second);
  if (newest.empty()) return;
  findings.note(
      FindingCode::trash_emptied,
      "deleted from the trash early in the last 24 hours, to free space: " + some_of(newest));
}

}  // namespace sp::mgmt
