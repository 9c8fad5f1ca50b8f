#include "cluster/map/doubt_rules.h"

#include <algorithm>

#include "cluster/map/command_visit.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/remote_export_rules.h"

namespace sp::map {

namespace {

// `part`: a command, or an element of one of its lists.
template <class Part>
bool names_doubted_row(const Map& map, const Part& part) {
  [[maybe_unused]] const auto names = [&](const auto& inner) {
    return names_doubted_row(map, inner);
  };
  if constexpr (std::is_same_v<Part, VolumeId>) return may_have_moved(map, part);
  if constexpr (requires { part.volume; }) return names(part.volume);
  if constexpr (requires { part.items.begin(); }) return std::ranges::any_of(part.items, names);
  if constexpr (requires { part.volumes.begin(); }) return std::ranges::any_of(part.volumes, names);
  if constexpr (requires { part.snapshot; }) return names(part.snapshot);
  if constexpr (requires { part.row; }) return names(part.row);
  return false;
}

}  // namespace

bool may_have_moved(const Map& map, VolumeId volume) {
  if (!is_snapshot(map, volume)) return is_in_doubt(map, volume);
  return std::ranges::any_of(map.departures, [&](const auto& entry) {
    return entry.second.is_in_doubt &&
           std::ranges::binary_search(snapshots_along(map, entry.second), volume);
  });
}

bool concerns_doubt(const Map& map, const Command& command) {
  if (const auto* const cancel = command.get_if<CancelDeparture>()) {
    const auto row = map.departures.find(cancel->id);
    return row != map.departures.end() && row->second.is_in_doubt;
  }
  if (const auto* const unexport = command.get_if<DeleteExport>()) {
    const auto volume = exported_volume(map, unexport->volume);
    return volume && may_have_moved(map, volume->id);
  }
  return visit(command, [&map](const auto& one) { return names_doubted_row(map, one); });
}

}  // namespace sp::map
