#include "cluster/map/protection.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/encryption_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/rooms.h"

namespace sp::map {

namespace {

// `needed`: how many of these disks it takes to read the data. The id 0 stands for a missing disk.
void add_protection(Protection& worst, const Map& map, const std::vector<DiskId>& wanted,
                    const std::vector<DiskId>& present, size_t needed) {
  const auto lower = [needed](uint32_t& figure, size_t count) {
    figure = std::min(figure, static_cast<uint32_t>(count + 1 - std::min(needed, count + 1)));
  };
  std::set<std::string> fault_sets;
  size_t placed = 0, serving = 0;
  for (const DiskId disk : wanted) {
    if (!map.disks.contains(disk)) continue;
    ++placed;
    fault_sets.insert(node_fault_set_of(map, disk));
    if (!encryption_of(map, disk).is_encrypted()) worst.is_encrypted = false;
  }
  for (const DiskId disk : present) {
    if (!map.disks.contains(disk)) continue;
    if (map.disk_serves(disk)) ++serving;
    if (!encryption_of(map, disk).is_encrypted()) worst.is_encrypted = false;
  }
  lower(worst.copies, placed);
  lower(worst.fault_sets, fault_sets.size());
  lower(worst.acting, serving);
}

}  // namespace

Protection protection_of(const Map& map, GroupId group) {
  const auto row = map.groups.find(group);
  if (row == map.groups.end()) return {};
  const uint32_t copies = row->second.copies;
  Protection worst{copies, copies, row->second.min_copies, copies, true};
  for (auto at = map.sets.lower_bound({group, 0}); at != map.sets.end() && at->first.group == group;
       ++at)
    add_protection(worst, map, at->second.target, at->second.acting, 1);
  const auto coding = map.codings.find(group);
  if (coding == map.codings.end()) return worst;
  for (auto at = map.bands.lower_bound({group, 0});
       at != map.bands.end() && at->first.group == group; ++at)
    add_protection(worst, map, at->second.wanted, at->second.columns, coding->second.data);
  return worst;
}

std::string weakening(const Protection& from, const Protection& to) {
  std::vector<std::string> losses;
  if (to.copies < from.copies)
    losses.push_back(fmt::format("{} {} instead of {}", to.copies,
                                 to.copies == 1 ? "copy" : "copies", from.copies));
  else if (to.fault_sets < from.fault_sets)
    losses.push_back(
        fmt::format("copies in {} instead of {} fault sets", to.fault_sets, from.fault_sets));
  else if (to.min_copies < from.min_copies)
    losses.push_back(fmt::format("a minimum of {} instead of {} copies for a write", to.min_copies,
                                 from.min_copies));
  if (spans_rooms(from.copies) && !spans_rooms(to.copies))
    losses.emplace_back("no protection against the loss of a room");
  if (from.is_encrypted && !to.is_encrypted)
    losses.emplace_back("disks that store clear text, because they are not fully encrypted");
  return fmt::format("{}", fmt::join(losses, ", and "));
}

}  // namespace sp::map
