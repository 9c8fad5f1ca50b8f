#include "cluster/map/disk_rules.h"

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

}  // namespace sp::map
