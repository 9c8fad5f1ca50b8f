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
  if (!departure.is_open() || departure.reader == 0) return {};
  const map::Map& map = core.member.map();
  const auto news = core.departures.find(departure.id);
  if (news == core.departures.end() || !news->second.needed) {
    const std::vector<VolumeId> all = map::snapshots_along(map, departure);
    return {all.begin(), all.end()};
  }
  std::set<VolumeId> needed = *news->second.needed;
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
