#include "mgmt/system/departure_needs.h"

#include "cluster/map/departure_rules.h"
#include "mgmt/requests/core.h"
#include "mgmt/system/move_progress.h"

namespace sp::mgmt {

void note_unknown_needs(Core& core) {
  for (const auto& [id, departure] : core.map().departures) {
    if (auto& needed = core.shared<MoveProgress>().departures[id].needed; !needed)
      needed = snapshots_needed(core, departure);
  }
}

std::set<VolumeId> snapshots_needed(Core& core, const map::Departure& departure) {
  if (!departure.is_open()) return {};
  // The named snapshot cannot be deleted, so the rest of its recovery point has to stay too.
  std::set<VolumeId> needed;
  if (map::moves_remains(departure)) needed.insert(departure.snapshot);
  if (departure.reader == 0) return needed;
  const map::Map& map = core.map();
  const auto& known = core.shared<MoveProgress>().departures[departure.id].needed;
  if (!known) {
    const std::vector<VolumeId> all = map::snapshots_along(map, departure);
    return {all.begin(), all.end()};
  }
  needed.insert(known->begin(), known->end());
  std::erase_if(needed, [&map](VolumeId id) {
    return !map.volumes.contains(id) || map::is_in_transit(map, id);
  });
  return needed;
}

std::set<VolumeId> snapshots_needed_by_moves(Core& core) {
  std::set<VolumeId> needed;
  for (const auto& [id, departure] : core.map().departures)
    needed.merge(snapshots_needed(core, departure));
  return needed;
}

}  // namespace sp::mgmt
