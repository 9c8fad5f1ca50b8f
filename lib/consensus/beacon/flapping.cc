#include "consensus/beacon/flapping.h"

#include <algorithm>

#include "cluster/map/fault_sets.h"
#include "cluster/map/set_rules.h"

namespace sp::beacon {

void Flapping::add(DiskId disk, io::Instant now) {
  constexpr auto same_failure_within = std::chrono::seconds(3);
  std::vector<io::Instant>& times = failures_[disk];
  if (times.empty() || now - times.back() >= same_failure_within) times.push_back(now);
}

void Flapping::note(const map::Map& map, const map::Command& command, io::Instant now) {
  if (const auto* const evict = command.get_if<map::SetEvict>(); evict != nullptr && !evict->lost) {
    const auto set = map.sets.find(evict->set);
    if (set == map.sets.end()) return;
    const uint32_t min_copies = map.groups.at(evict->set.group).min_copies;
    if (map::evict(set->second, evict->epoch, evict->disk, min_copies).changed)
      add(evict->disk, now);
  }
  const auto* const node = command.get_if<map::NodeDown>();
  const auto* const service = command.get_if<map::ServiceDown>();
  if (node == nullptr && service == nullptr) return;
  for (const auto& [id, disk] : map.disks) {
    const bool is_hit =
        node != nullptr ? disk.server.node == node->node : disk.server == service->service;
    if (is_hit && disk.up) add(id, now);
  }
}

std::vector<DiskId> Flapping::disks(const map::Map& map, io::Instant now) {
  for (auto& [disk, times] : failures_)
    std::erase_if(times, [now](io::Instant time) { return now - time > window; });
  // A disk that has been out gets a new chance.
  std::erase_if(failures_, [&map](const auto& row) {
    const auto care = map.disk_care.find(row.first);
    return row.second.empty() || !map.disks.contains(row.first) ||
           (care != map.disk_care.end() && care->second.trial != map::Trial::none);
  });
  std::map<std::string, size_t> most;  // by fault set
  for (const auto& [disk, times] : failures_) {
    size_t& count = most[map::fault_set_of(map, disk)];
    count = std::max(count, times.size());
  }
  std::vector<DiskId> found;
  for (const auto& [disk, times] : failures_) {
    const size_t count = times.size();
    const auto is_comparable = [count](const auto& row) { return 2 * row.second >= count; };
    if (count >= failures_min && std::ranges::count_if(most, is_comparable) == 1)
      found.push_back(disk);
  }
  return found;
}

}  // namespace sp::beacon
