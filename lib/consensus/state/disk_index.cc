#include "consensus/state/disk_index.h"

#include <algorithm>
#include <array>

namespace sp::state {

namespace {

std::array<const std::vector<DiskId>*, 3> disk_lists_of(const map::DiskSet& set) {
  return {&set.base, &set.target, &set.recovering};
}

// The disks that `set` mentions and `other` does not, each once.
std::vector<DiskId> disks_only_in(const map::DiskSet& set, const map::DiskSet& other) {
  std::vector<DiskId> disks;
  for (const auto* const list : disk_lists_of(set))
    for (const DiskId disk : *list)
      if (!mentions(other, disk) && std::ranges::count(disks, disk) == 0) disks.push_back(disk);
  return disks;
}

}  // namespace

bool mentions(const map::DiskSet& set, DiskId disk) {
  return std::ranges::any_of(disk_lists_of(set), [disk](const std::vector<DiskId>* list) {
    return std::ranges::find(*list, disk) != list->end();
  });
}

DiskIndex::DiskIndex(const map::Map& map) {
  for (const auto& [id, disk] : map.disks) disks_.emplace(disk.server, id);
  for (const auto& [id, set] : map.sets) replace(id, {}, set);
}

void DiskIndex::follow(const RowsBefore& before, const map::Map& map) {
  for (const auto& [id, old] : before.of<map::Disk>()) {
    if (old) disks_.erase({old->server, id});
    if (const auto now = map.disks.find(id); now != map.disks.end())
      disks_.emplace(now->second.server, id);
  }
  const map::DiskSet none;
  for (const auto& [id, old] : before.of<map::DiskSet>()) {
    const auto now = map.sets.find(id);
    replace(id, old ? *old : none, now != map.sets.end() ? now->second : none);
  }
}

void DiskIndex::replace(SetId id, const map::DiskSet& before, const map::DiskSet& now) {
  for (const DiskId disk : disks_only_in(before, now)) {
    std::vector<SetId>& sets = sets_.at(disk);
    const auto at = std::ranges::lower_bound(sets, id);
    SP_ASSERT(at != sets.end() && *at == id);
    sets.erase(at);
    if (sets.empty()) sets_.erase(disk);
  }
  for (const DiskId disk : disks_only_in(now, before)) {
    std::vector<SetId>& sets = sets_[disk];
    sets.insert(std::ranges::lower_bound(sets, id), id);
  }
}

std::set<DiskId> DiskIndex::disks_of(ServiceId server) const {
  std::set<DiskId> disks;
  for (auto at = disks_.lower_bound({server, 0}); at != disks_.end() && at->first == server; ++at)
    disks.insert(at->second);
  return disks;
}

const std::vector<SetId>& DiskIndex::sets_on(DiskId disk) const {
  static const std::vector<SetId> none;
  const auto found = sets_.find(disk);
  return found == sets_.end() ? none : found->second;
}

}  // namespace sp::state
