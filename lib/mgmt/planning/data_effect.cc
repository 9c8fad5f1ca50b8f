#include "mgmt/planning/data_effect.h"

#include <fmt/format.h>

#include <algorithm>

#include "mgmt/planning/band_state.h"
#include "mgmt/planning/views.h"

namespace sp::mgmt {

namespace {

DataEffect effect_on_set(const map::Map& map, const map::DiskSet& set,
                         const map::AllocationGroup& group) {
  using enum DataEffect::Kind;
  const SetState state = state_of(map, set, group.copies);
  if (!state.serves && !state.soon) return {unavailable, 0};
  return {set.acting.size() < group.min_copies ? writes_wait : available,
          static_cast<uint32_t>(set.acting.size() - 1)};
}

}  // namespace

void DataEffect::add(const DataEffect& other) {
  kind = std::max(kind, other.kind);
  spare = std::min(spare, other.spare);
}

std::string DataEffect::text() const {
  if (kind == Kind::none) return "no volume needs its data";
  if (kind == Kind::unavailable) return "some of its data is unavailable: reads and writes wait";
  if (kind == Kind::writes_wait) return "some of its data has too few copies left: writes wait";
  if (spare == 0) return "other disks serve all of its data, but one more failure can lose some";
  return fmt::format("other disks serve all of its data, which survives {} more failure{}", spare,
                     spare == 1 ? "" : "s");
}

std::map<DiskId, DataEffect> effects_of_down_disks(const map::Map& map) {
  const auto serves = [&map](const auto& disk) { return map.disk_serves(disk.first); };
  if (std::ranges::all_of(map.disks, serves)) return {};
  std::set<GroupId> used;
  for (const auto& [id, volume] : map.volumes)
    if (!used.contains(volume.group) && !map::is_in_trash(map, id)) used.insert(volume.group);
  const auto unused =
      stopped_and_unused(map, [](const SetState& state) { return !state.serves && !state.soon; });
  std::map<DiskId, DataEffect> effects;
  for (const auto& [id, set] : map.sets) {
    const auto group = map.groups.find(id.group);
    if (group == map.groups.end() || !used.contains(id.group)) continue;
    if (unused.contains(id.group) && unused.at(id.group).contains(id.index)) continue;
    for (const auto* disks : {&set.base, &set.target})
      for (const DiskId disk : *disks)
        if (!map.disk_serves(disk)) effects[disk].add(effect_on_set(map, set, group->second));
  }
  for (const auto& [id, band] : map.bands) {
    if (!used.contains(id.group)) continue;
    const BandState state = state_of(map, band);
    using enum DataEffect::Kind;
    for (const DiskId disk : state.away)
      effects[disk].add({state.down ? unavailable : available, state.stands});
  }
  return effects;
}

std::map<GroupId, std::set<uint16_t>> stopped_and_unused(
    const map::Map& map, const std::function<bool(const SetState&)>& stands_still) {
  std::map<GroupId, std::set<uint16_t>> stopped;
  for (const auto& [id, set] : map.sets)
    if (const auto group = map.groups.find(id.group);
        group != map.groups.end() && (set.acting.size() < group->second.min_copies ||
                                      stands_still(state_of(map, set, group->second.copies))))
      stopped[id.group].insert(id.index);
  for (auto at = map.volumes.begin(); at != map.volumes.end() && !stopped.empty(); ++at) {
    const map::Volume& volume = at->second;
    const auto there = stopped.find(volume.group);
    if (there == stopped.end() || map::is_in_trash(map, volume.id)) continue;
    const uint64_t set_count = map.groups.at(volume.group).set_count;
    const auto holds = [&](uint16_t index) {
      return objects_on(map, volume, set_count, index) > 0;
    };
    if (std::ranges::any_of(there->second, holds)) stopped.erase(there);
  }
  return stopped;
}

}  // namespace sp::mgmt
