#include "cluster/map/disk_rules.h"

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/heal_rules.h"

#include "cluster/map/outdated_disks.h"
#include "platform/base/planted.h"

namespace sp::map {

bool may_stand_for(const Map& map, ServiceId server, const Disk& seen) {
  const auto row = map.disks.find(seen.id);
  if (row == map.disks.end() || row->second.server == server) return true;
  const Disk& known = row->second;
  const bool same = known.uuid == seen.uuid;
  if (map.cluster.feature_level < level_of_firm_numbers || SP_PLANTED_BUG(map_gives_numbers_away))
    return same || !known.up;
  if (known.up) return false;
  return same || known.server.node == server.node || !known.failure.empty();
}

std::string with_safe_advice(const Map& map, DiskId disk, std::string failure) {
  const size_t advice = failure.find(advice_to_format);
  if (advice == std::string::npos) return failure;
  const auto has_disk = [disk](const auto& disks) { return std::ranges::count(disks, disk) != 0; };
  bool is_needed = is_outdated(map, disk);
  for (const auto& [id, set] : map.sets)
    is_needed |= (has_disk(set.base) || has_disk(set.target)) && is_down(map, set);
  for (const auto& [id, band] : map.bands)
    is_needed |= has_disk(band.columns) && columns_serving(map, band) < data_columns(band);
  if (!is_needed)
    return failure.replace(advice, advice_to_format.size(),
                           ". Format it while the other copies are online (see sp-status), and the "
                           "cluster fills it from them: ");
  return failure.substr(0, advice) +
         ". Do not format it: no disk that is up has all of its data. 'sp-disk-read' saves what is "
         "intact";
}

}  // namespace sp::map
