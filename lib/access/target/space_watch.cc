#include "access/target/space_watch.h"

#include <algorithm>

namespace sp::target {

namespace {

constexpr io::Duration space_interval = std::chrono::seconds(10);
constexpr io::Duration space_first_pause = std::chrono::milliseconds(500);  // joins new exports
// Below the warning, so that a disk near it does not warn hosts again and again.
constexpr uint64_t fill_percent_relieved = limits::fill_percent_warning - 2;

bool is_filled_to(const member::DiskReport& disk, uint64_t percent) {
  const auto reaches = [percent](uint64_t used, uint64_t total) {
    return total > 0 && used * 100 >= total * percent;
  };
  return reaches(disk.blocks_used, disk.blocks_total) ||
         reaches(disk.objects_used, disk.objects_total);
}

bool group_uses_any(const map::Map& map, GroupId group, const std::set<DiskId>& disks) {
  if (disks.empty()) return false;
  const auto is_listed = [&disks](DiskId disk) { return disks.contains(disk); };
  for (auto at = map.sets.lower_bound({group, 0}); at != map.sets.end() && at->first.group == group;
       ++at)
    if (std::ranges::any_of(at->second.acting, is_listed)) return true;
  return false;
}

}  // namespace

SpaceWatch::SpaceWatch(io::Host& host, const ExportVolumes& volumes, std::function<void()> changed)
    : host_(host), volumes_(volumes), changed_(std::move(changed)), timer_(host.reactor) {}

void SpaceWatch::watch(std::set<VolumeId> keys) {
  if (!std::ranges::includes(watched_, keys)) timer_.arm(space_first_pause, [this] { ask(); });
  watched_ = std::move(keys);
  std::erase_if(low_, [this](VolumeId key) { return !watched_.contains(key); });
}

void SpaceWatch::ask() {
  if (watched_.empty()) return;
  timer_.arm(space_interval, [this] { ask(); });
  std::set<ClusterId> asked;
  for (const VolumeId key : watched_) {
    member::Member* const member = volumes_.member_of(key);
    if (member != &volumes_.member()) continue;  // another member gives a guest no reports
    const ClusterId cluster = member->map().cluster.id;
    if (!asked.insert(cluster).second) continue;
    member->reports(
        lifetime_.guard([this, cluster](const Result<std::vector<member::ServiceReport>>& reports) {
          if (reports.ok()) note(cluster, *reports);
        }));
  }
}

void SpaceWatch::note(ClusterId cluster, const std::vector<member::ServiceReport>& reports) {
  std::set<DiskId>& filling = filling_[cluster];
  for (const member::ServiceReport& service : reports) {
    for (const member::DiskReport& disk : service.report.disks) {
      if (is_filled_to(disk, limits::fill_percent_warning)) filling.insert(disk.disk);
      if (!is_filled_to(disk, fill_percent_relieved)) filling.erase(disk.disk);
    }
  }
  judge();
}

void SpaceWatch::judge() {
  std::map<std::pair<ClusterId, GroupId>, bool> is_group_low;
  std::set<VolumeId> low;
  for (const VolumeId key : watched_) {
    const member::Member* const member = volumes_.member_of(key);
    if (member == nullptr) continue;
    const map::Map& map = member->map();
    const map::Volume volume = volumes_.row(key);
    const auto [group, is_new] = is_group_low.try_emplace({map.cluster.id, volume.group});
    if (is_new) group->second = group_uses_any(map, volume.group, filling_[map.cluster.id]);
    if (!group->second) continue;
    low.insert(key);
    if (!is_low(key))
      host_.log.warning("hosts are warned that disks are nearly full", {{"volume", volume.name}});
  }
  if (std::exchange(low_, low) != low) changed_();
}

}  // namespace sp::target
