#include "rescue/rebuild/splits.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/split_rules.h"
#include "platform/base/planted.h"

namespace sp::rescue {

namespace {

// A disk that an earlier rebuild left out may have split sets which have been coded again since.
// Their notes would be looked for in the wrong sets.
bool would_split_stripes(const map::Map& map, const std::map<DiskId, const Source*>& disks,
                         const map::AllocationGroup& group, uint32_t set_count) {
  SetCount of_this_life{.least = group.set_count};
  uint32_t newest = 0;
  for (const auto& [id, source] : disks) newest = std::max(newest, source->mark.incarnation);
  std::vector<SetId> coded;
  for (const auto& [id, source] : disks) {
    if (source->mark.incarnation != newest) continue;
    for (const SetFacts& copy : source->disk->sets) {
      if (copy.set.group != group.id) continue;
      of_this_life.note(copy.set, copy.span);
      const auto row = map.sets.find(copy.set);
      if (row != map.sets.end() && std::ranges::count(row->second.base, id) != 0 &&
          copy.noted != 0 && !map.is_deleted(copy.noted))
        coded.push_back(copy.set);
    }
  }
  return std::ranges::any_of(coded, [&](SetId set) {
    return modulus_of(set.index, set_count) != modulus_of(set.index, of_this_life.least);
  });
}

}  // namespace

Result<std::vector<Remark>> split_as_disks_have(map::Map& map,
                                                const std::map<DiskId, const Source*>& disks) {
  // Stripes may have been made since the state said that there are none.
  for (auto& [group, coding] : map.codings) map::stop_thawing(coding);
  std::map<GroupId, SetCount> known;
  for (const auto& [id, source] : disks) {
    for (const SetFacts& set : source->disk->sets) known[set.set.group].note(set.set, set.span);
  }
  std::vector<Remark> remarks;
  for (const auto& [id, count] : known) {
    const auto group = map.groups.find(id);
    if (group == map.groups.end() || count.least <= group->second.set_count ||
        SP_PLANTED_BUG(rescue_believes_old_set_count))
      continue;
    const std::string name = group->second.template_name;
    if (map.cluster.feature_level < map::level_of_splits)
      return Error(
          Code::refused,
          fmt::format("the disk sets of template {} were split after the newest state, "
                      "which is of feature level {}. Give a newer state. If there is none, "
                      "read the volumes with sp-disk-read, and start no server before",
                      name, map.cluster.feature_level));
    if (would_split_stripes(map, disks, group->second, count.least))
      return Error(Code::refused,
                   fmt::format("a disk that an earlier rebuild left out has split disk sets of "
                               "template {} that hold erasure-coded data now. Leave that disk out, "
                               "or undo the coding of the template first",
                               name));
    map::follow_splits(map, id, count);
    remarks.push_back({"split", fmt::format("template {} has {} disk sets, as the disks say", name,
                                            group->second.set_count)});
  }
  return remarks;
}

std::vector<SetId> sets_within(const map::Map& map, const SetFacts& copy) {
  std::vector<SetId> sets{copy.set};
  const auto group = map.groups.find(copy.set.group);
  if (group == map.groups.end() || group->second.first_set_count == 0) return sets;
  const uint32_t modulus = std::max<uint32_t>(copy.span.count, group->second.first_set_count);
  for (uint32_t index = copy.set.index + modulus; index < group->second.set_count; index += modulus)
    sets.push_back({copy.set.group, static_cast<uint16_t>(index)});
  return sets;
}

}  // namespace sp::rescue
