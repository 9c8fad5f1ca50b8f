// SpDisksCheckRemoval: whether the cluster can do without some disks, all at once. A drain checks
// only its own disk, and begins at once.
#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "api/findings.h"
#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/rooms.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/requests/space_check.h"

namespace sp::mgmt {

namespace {

using Leaving = std::set<DiskId>;

std::string data_only_on(const map::Map& map, const Leaving& leaving) {
  const auto is_gone = [&](DiskId disk) {
    return leaving.contains(disk) && !map.disk_serves(disk);
  };
  for (const auto& [id, set] : map.sets)
    if (std::ranges::all_of(set.base, is_gone))
      return fmt::format(
          "some data of template {} is only on disk {}, which is down. If the template has no "
          "volumes and snapshots, delete it. Otherwise see SETS-DOWN in sp-recovery(7)",
          map.groups.at(id.group).template_name, some_numbers(set.base));
  return "";
}

Status check_fault_sets(const map::Map& map, const Leaving& leaving, const Rearrangement& change) {
  const auto lacks_place = [&](const std::vector<DiskId>& before,
                               const std::vector<DiskId>& after) {
    return after.size() < before.size() ||
           (map::is_crowded(map, after) && !map::is_crowded(map, before)) ||
           std::ranges::any_of(after,
                               [&](DiskId disk) { return disk == 0 || leaving.contains(disk); });
  };
  const auto refusal = [&map](SetId id, const char* what) {
    return Error(
        Code::refused,
        fmt::format("the other disks cannot keep the {} of template {} in different fault sets{}",
                    what, map.groups.at(id.group).template_name,
                    map::spans_rooms(map.groups.at(id.group).copies) ? ", two in each room" : ""));
  };
  const auto uses_one = [&](const std::vector<DiskId>& disks) {
    return std::ranges::any_of(disks, [&](DiskId disk) { return leaving.contains(disk); });
  };
  for (const auto& [id, after] : change.sets) {
    if (!map.sets.contains(id)) continue;
    const std::vector<DiskId> before = map::final_target(map, map.sets.at(id));
    if (uses_one(before) && lacks_place(before, after)) return refusal(id, "copies");
  }
  for (const auto& [id, after] : change.columns)
    if (const auto band = map.bands.find(id); band != map.bands.end() &&
                                              uses_one(band->second.wanted) &&
                                              lacks_place(band->second.wanted, after))
      return refusal(id, "columns");
  return {};
}

Status check_groups_stay(const map::Map& map, const Leaving& leaving) {
  for (const auto& [name, row] : map.templates)
    for (const std::string& used : {row.place_all, row.place_tail, row.place_head}) {
      const auto group = map.placement_groups.find(used);
      if (group != map.placement_groups.end() && !group->second.disks.empty() &&
          std::ranges::includes(leaving, group->second.disks))
        return Error(Code::refused,
                     fmt::format("template {} uses placement group {}, which would have no disk",
                                 name, used));
    }
  return {};
}

Rearrangement placed_without(const map::Map& map, const Leaving& leaving) {
  std::set<std::string> groups;
  for (const DiskId disk : leaving) groups.merge(placement_groups_with(map, disk));
  return placed_after(map, groups, [&leaving](map::Map& then) {
    for (const DiskId disk : leaving)
      then.disk_care[disk] = {.disk = disk, .drain = map::Drain::on};
  });
}

Reply disks_check_removal(Context& context) {
  Leaving leaving;
  std::istringstream list(context.argument(0));
  for (std::string word; std::getline(list, word, ',');) {
    SP_CO_TRY(const DiskId disk, disk_named(context.map(), word));
    leaving.insert(disk);
  }
  Status fits = check_groups_stay(context.map(), leaving);
  if (fits.ok())
    fits = check_fault_sets(context.map(), leaving, placed_without(context.map(), leaving));
  if (fits.ok()) {
    SpaceCheck check{.refusal = "the other disks have too little free space",
                     .may_be_forced = false};
    check.judge = [&leaving](Forecast& forecast, const map::Map& map) {
      return forecast.check(placed_without(map, leaving));
    };
    SP_AWAIT_VALUE(fits, check_space(context, check));
  }
  if (!fits.ok() && fits.error().code() != Code::refused) co_return fits.error();
  Json json;
  json.begin_object().put("loss", data_only_on(context.map(), leaving));
  co_return json.put("misfit", fits.ok() ? "" : fits.error().message()).end_object().take();
}

}  // namespace

CallRows disk_removal_calls() {
  return {{{"GET", "SpDisksCheckRemoval/{disks}",
            "Report whether the other disks can take over the data of these disks.",
            needs(Role::operator_)},
           disks_check_removal}};
}

}  // namespace sp::mgmt
