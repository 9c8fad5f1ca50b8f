#include "rescue/rebuild/left_out.h"

#include <algorithm>

#include "cluster/map/rebuilds.h"
#include "rescue/rebuild/rebuild.h"

namespace sp::rescue {

namespace {

DiskId equal_late_copy(DiskId best, const Copies& here, const std::set<DiskId>& late) {
  for (const auto& [disk, copy] : here)
    if (disk != best && late.contains(disk) && !copy.recovering &&
        copy.epoch == here.at(best).epoch && copy.newest == here.at(best).newest)
      return disk;
  return 0;
}

}  // namespace

bool was_left_out(const map::Map& state, const map::Mark& mark) {
  const auto rebuilt = map::era_after(state, mark.incarnation);
  return mark.era != 0 && rebuilt != state.eras.end() &&
         map::was_lost_lately(rebuilt->second, mark.index);
}

std::optional<Reunion> reunite(const map::DiskSet& row, const Copies& here,
                               const std::set<DiskId>& late) {
  const auto is_base = [&row](DiskId disk) { return std::ranges::count(row.base, disk) != 0; };
  std::optional<Version> others;  // the newest write of the complete copies that were in service
  Version newest;                 // of the late ones
  DiskId best = 0;
  bool has_base = false, has_late = false;
  for (const auto& [disk, copy] : here) {
    has_base = has_base || is_base(disk);
    if (!late.contains(disk)) {
      if (is_base(disk)) others = std::max(others.value_or(Version()), copy.newest);
      continue;
    }
    has_late = has_late || !copy.newest.is_zero();
    if (copy.recovering || copy.newest <= newest) continue;
    newest = copy.newest;
    best = disk;
  }
  if (!has_late) return Reunion();
  if (!has_base) return std::nullopt;
  if (best != 0 && (others ? newest > *others : row.base != std::vector{best}))
    return Reunion{best, 0, equal_late_copy(best, here, late)};
  // Complete copies that have taken a write in an epoch have all promised that epoch.
  Reunion reunion;
  for (const auto& [disk, copy] : here)
    if (late.contains(disk) && !is_base(disk) && !copy.newest.is_zero() && others &&
        others->epoch() > copy.epoch)
      reunion.stale_below = std::max(reunion.stale_below, copy.epoch + 1);
  return reunion;
}

}  // namespace sp::rescue
