#include "mgmt/jobs/departure_needs.h"

#include "cluster/map/departure_rules.h"
#include "mgmt/core.h"

namespace sp::api {

void note_unknown_needs(Core& core) {
  for (const auto& [id, departure] : core.member.map().departures) {
    if (auto& needed = core.departures[id].needed; !needed)
      needed = snapshots_needed(core, departure);
  }
}

std::set<VolumeId> snapshots_needed(const Core& core, const map::Departure& departure) {
  if (!departure.is_open()) return {};
  // The named snapshot cannot be deleted, so the rest of its recovery point has to stay too.
  std::set<VolumeId> needed;
  if (map::moves_remains(departure)) needed.insert(departure.snapshot);
  if (departure.reader == 0) return needed;
  const map::Map& map = core.member.map();
  const auto news = core.departures.find(departure.id);
  if (news == core.departures.end() || !news->second.needed) {
    const std::vector<VolumeId> all = map::snapshots_along(map, departure);
    return {all.begin(), all.end()};
  }
  needed.insert(news->second.needed->begin(), news->second.needed->end());
  std::erase_if(needed, [&map](VolumeId id) {
    return !map.volumes.contains(id) || map::is_in_transit(map, id);
  });
  return needed;
}

std::set<VolumeId> snapshots_needed_by_moves(const Core& core) {
  std::set<VolumeId> needed;
  for (const auto& [id, departure] : core.member.map().departures)
    needed.merge(snapshots_needed(core, departure));
  return needed;
}

}  // namespace sp::api
