#include "rescue/rebuild/complete.h"

#include <algorithm>

#include "platform/base/planted.h"

namespace sp::rescue {

namespace {

using Disks = std::vector<DiskId>;

bool contains(const Disks& disks, DiskId disk) {
  return std::find(disks.begin(), disks.end(), disk) != disks.end();
}

bool recovers(const SetFacts& copy) {
  return copy.recovering && !SP_PLANTED_BUG(rescue_believes_recovering_copy);
}

Disks by_state(const map::DiskSet& row, uint32_t min_copies, const Copies& here) {
  bool content = false, all_begun = true;
  Version newest;  // of the copies that act
  for (const auto& [disk, copy] : here) {
    content |= !copy.newest.is_zero();
    if (!contains(row.acting, disk)) continue;
    all_begun &= copy.epoch == row.epoch;
    newest = std::max(newest, copy.newest);
  }
  const bool perhaps_decided = !row.activated && all_begun && row.acting.size() >= min_copies;
  Disks found;
  for (const DiskId disk : row.base) {
    const auto at = here.find(disk);
    const bool acts = contains(row.acting, disk);
    if (!acts && perhaps_decided) continue;
    if (at != here.end()) {
      const SetFacts& copy = at->second;
      const bool forgot = copy.epoch == 0 && content;
      const bool is_old = acts && row.activated && copy.epoch < row.epoch;
      const bool was_left = !acts && copy.epoch == row.epoch && copy.newest < newest;
      if (recovers(copy) || forgot || is_old || was_left) continue;
    }
    found.push_back(disk);
  }
  return found;
}

Disks by_disks(uint32_t epoch, const Copies& here) {
  Version newest;
  for (const auto& [disk, copy] : here)
    if (copy.epoch == epoch && !recovers(copy)) newest = std::max(newest, copy.newest);
  Disks found;
  for (const auto& [disk, copy] : here)
    if (copy.epoch == epoch && !recovers(copy) && copy.newest == newest) found.push_back(disk);
  return found;
}

}  // namespace

Complete complete_copies(const map::DiskSet& row, uint32_t min_copies, const Copies& here) {
  uint32_t epoch = row.epoch;
  for (const auto& [disk, copy] : here) epoch = std::max(epoch, copy.epoch);
  const Disks found = epoch > row.epoch ? by_disks(epoch, here) : by_state(row, min_copies, here);
  if (!found.empty()) return {found, true};
  // Whoever had all of it is not here: the set waits for it.
  for (const Disks* disks : {&row.base, &row.recovering, &row.target}) {
    Disks away;
    for (const DiskId disk : *disks)
      if (here.count(disk) == 0) away.push_back(disk);
    if (!away.empty()) return {away, false};
  }
  return {row.base, false};
}

}  // namespace sp::rescue
