#include "rescue/rebuild/splits.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/split_rules.h"
#include "platform/base/planted.h"

namespace sp::rescue {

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
