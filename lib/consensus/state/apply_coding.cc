// Erasure coding of a group, and the disks of its bands (map/coding.h).
#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/set_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/coding.h"
#include "consensus/state/place.h"
#include "platform/base/planted.h"

namespace sp::state {

using namespace sp::map;

namespace {

constexpr uint64_t coding_after_ms_max = uint64_t{3650} * 24 * 3600 * 1000;

std::vector<SetId> bands_of(const Map& map, GroupId group) {
  std::vector<SetId> ids;
  for (auto at = map.bands.lower_bound({group, 0});
       at != map.bands.end() && at->first.group == group; ++at)
    ids.push_back(at->first);
  return ids;
}

Band& revise(Draft& draft, SetId id) {
  Band& band = draft.edit<Band>(id);
  band.revision = next_revision(draft.map(), band);
  return band;
}

// The set of this column gets the leader that placement wants.
void hand_over(Draft& draft, const Band& band, uint32_t position) {
  const uint32_t data = data_columns(band);
  if (position >= data) return;
  const DiskSet& set = *draft.find<DiskSet>(set_of_band(band.id, data, position));
  std::vector<DiskId> target = final_target(draft.map(), set);
  if (target == set.target) return;
  const DiskUp up = [&draft](DiskId disk) {
    const Disk* const row = draft.find<Disk>(disk);
    return row != nullptr && row->up;
  };
  const uint32_t copies = draft.find<AllocationGroup>(band.id.group)->copies;
  DiskSet next = retarget(set, std::move(target), up, copies).set;
  draft.edit<DiskSet>(set.id) = std::move(next);
}

// `to`: of columns that come to this disk; 0: of any.
bool has_moves(const Map& map, GroupId group, DiskId to = 0) {
  for (auto at = map.bands.lower_bound({group, 0});
       at != map.bands.end() && at->first.group == group; ++at)
    for (size_t position = 0; position < at->second.wanted.size(); ++position) {
      const DiskId wanted = at->second.wanted[position];
      if (wanted != at->second.columns[position] && (to == 0 || wanted == to)) return true;
    }
  return false;
}

}  // namespace

void want_columns(Draft& draft, GroupId group, const std::vector<std::vector<DiskId>>& wanted) {
  for (size_t index = 0; index < wanted.size(); ++index) {
    const SetId id{group, static_cast<uint16_t>(index)};
    const Band* const known = draft.find<Band>(id);
    if (known != nullptr && known->wanted == wanted[index]) continue;
    Band& band = revise(draft, id);
    band.id = id;
    band.wanted = wanted[index];
    if (known == nullptr) band.columns = band.wanted;
  }
}

void leave_columns_behind(Draft& draft, const std::set<DiskId>& disks) {
  if (disks.empty()) return;
  for (const auto& [id, band] : draft.map().bands)
    for (uint32_t position = 0; position < data_columns(band); ++position)
      if (band.columns[position] != band.wanted[position] && disks.contains(band.columns[position]))
        hand_over(draft, band, position);
}

std::string bands_that_need(const Draft& draft, DiskId disk) {
  const std::vector<SetId> bands = bands_lost_with(draft.map(), disk);
  if (bands.empty() || SP_PLANTED_BUG(map_loses_last_columns)) return {};
  const std::string others = " and " + std::to_string(bands.size() - 1) + " more";
  return band_text(bands.front()) + (bands.size() > 1 ? others : "");
}

// Also a row that only wants the disk changes: what that has said of being filled is stale then.
std::set<GroupId> lose_columns(Draft& draft, DiskId disk, GroupId group) {
  std::set<GroupId> groups;
  for (const Column& column : columns_on(draft.map(), disk)) {
    if (group != 0 && column.band.group != group) continue;
    DiskId& held = revise(draft, column.band).columns[column.position];
    if (held == disk) held = 0;
    groups.insert(column.band.group);
  }
  return groups;
}

std::map<GroupId, uint32_t> room_for_columns(const Draft& draft) {
  std::map<GroupId, uint32_t> room;
  for (const auto& [group, coding] : draft.map().codings)
    room[group] = fault_sets_for_columns(draft.map(), group);
  return room;
}

Status check_room_for_columns(const Draft& draft, const std::string& who,
                              const std::map<GroupId, uint32_t>& before) {
  for (const auto& [group, now] : room_for_columns(draft)) {
    const uint32_t data = draft.find<Coding>(group)->data;
    if (now >= before.at(group) || now >= data + parity_columns) continue;
    const Template& row = *draft.find<Template>(draft.find<AllocationGroup>(group)->template_name);
    return Error(Code::refused,
                 who + ": template '" + row.name + "' is coded as " + scheme_text(data) +
                     ", which needs disks in " + std::to_string(data + parity_columns) +
                     " fault sets, and " + std::to_string(now) +
                     " would be left; first add disks of another one to placement "
                     "group '" +
                     row.place_all + "', or bring the template back to copies ('--erasure none')");
  }
  return {};
}

void erase_coding(Draft& draft, GroupId group) {
  for (const SetId id : bands_of(draft.map(), group)) draft.erase<Band>(id);
  draft.erase<Coding>(group);
}

size_t end_codings(Draft& draft, const std::vector<VolumeId>& endings) {
  std::vector<GroupId> over;
  for (const auto& [group, coding] : draft.map().codings)
    if (coding.ending != 0 &&
        std::find(endings.begin(), endings.end(), coding.ending) != endings.end())
      over.push_back(group);
  for (const GroupId group : over) {
    for (const SetId id : bands_of(draft.map(), group)) {
      const Band& band = *draft.find<Band>(id);
      for (uint32_t position = 0; position < data_columns(band); ++position)
        hand_over(draft, band, position);
    }
    erase_coding(draft, group);
    place_group(draft, group);
  }
  return over.size();
}

Status apply_one(Draft& draft, const SetCoding& command) {
  const AllocationGroup* const group = draft.find<AllocationGroup>(command.group);
  if (group == nullptr)
    return Error(Code::not_found, "allocation group " + std::to_string(command.group) +
                                      " does not exist; its template may have been deleted");
  const std::string who = "template '" + group->template_name + "'";
  if (command.after_ms > coding_after_ms_max)
    return Error(Code::invalid, who + ": the age at which data are coded is ten years at the most");
  if (command.bytes_per_second > bytes_per_second_max)
    return Error(Code::invalid, who + ": the rate of coding is too high; give a lower one");
  const Coding* const known = draft.find<Coding>(command.group);
  if (known == nullptr && command.data == 0) return {};
  const bool is_new = known == nullptr, was_ending = !is_new && known->ending != 0;
  // The scheme that is there stays possible when fault sets have been lost since.
  if (command.data != 0 && (is_new || known->data != command.data)) {
    const bool exists = command.data == 2 || command.data == 4 || command.data == 8;
    if (const std::string why = why_not_scheme(draft.map(), command.group, command.data);
        !why.empty())
      return Error(exists ? Code::refused : Code::invalid, who + ": " + why);
  }
  Coding& row = draft.edit<Coding>(command.group);
  if (is_new) row = {.group = command.group, .data = command.data, .made = draft.map().index + 1};
  row.after_ms = command.after_ms;
  row.bytes_per_second = command.bytes_per_second;
  if (command.data != 0) {
    row.ending = 0;
    if (is_new || was_ending) place_group(draft, command.group);
  } else if (!was_ending) {
    stop_thawing(row);
    SP_TRY(row.ending, new_volume_id(draft, who));
    // No loan of before is sealed any more.
    for (const SetId id : bands_of(draft.map(), command.group)) revise(draft, id);
  }
  return {};
}

Status apply_one(Draft& draft, const ColumnFilled& command) {
  const Band* const band = draft.find<Band>(command.band);
  const std::string who = band_text(command.band);
  if (band == nullptr)
    return Error(Code::not_found, who + " does not exist; its coding may have been undone");
  if (command.revision != band->revision)
    return Error(Code::stale,
                 who + " has revision " + std::to_string(band->revision) + "; read its row again");
  const uint32_t position = command.position;
  const std::string disk = "disk " + std::to_string(command.disk);
  if (position >= band->wanted.size() || command.disk == 0 ||
      band->wanted[position] != command.disk || band->columns[position] == command.disk)
    return Error(Code::refused,
                 who + ": column " + std::to_string(position) + " is not being filled on " + disk);
  if (!draft.map().disk_serves(command.disk))
    return Error(Code::transient,
                 who + ": " + disk + " is registered as down; its server registers first");
  if (const int other = column_in_the_way(draft.map(), *band, position); other >= 0)
    return Error(Code::transient, who + ": column " + std::to_string(other) +
                                      " leaves the fault set of " + disk + " first");
  hand_over(draft, *band, position);
  revise(draft, command.band).columns[position] = command.disk;
  // Columns that have left a fault set make room there for others.
  const GroupId group = command.band.group;
  if (draft.map().cluster.feature_level < level_of_balanced_columns) {
    if (!has_moves(draft.map(), group)) place_group(draft, group);
  } else if (!has_moves(draft.map(), group, command.disk)) {
    // No other disk gets more, or what a plan has taken from a full one would go back.
    place_with(draft, group, 0, false, command.disk);
  }
  return {};
}

// Its set gets the new leader when the column is filled.
Status retarget_column(Draft& draft, const SetTarget& wanted) {
  const Coding* const coding = draft.find<Coding>(wanted.set.group);
  if (coding == nullptr || coding->ending != 0)
    return Error(Code::stale, "a column of the plan is of a template that is not coded");
  const Column column = column_stored_as(wanted.set, coding->data);
  const Band* const band = draft.find<Band>(column.band);
  const std::string who =
      "column " + std::to_string(column.position) + " of " + band_text(column.band);
  if (band == nullptr) return Error(Code::not_found, who + " does not exist");
  if (wanted.after.size() != 1) return Error(Code::invalid, who + " goes to one disk");
  if (wanted.before != std::vector{band->wanted[column.position]})
    return Error(Code::stale, who + " has another disk by now; make another plan");
  const DiskId to = wanted.after.front();
  if (const std::string why = check_column_target(draft.map(), *band, column.position, to);
      !why.empty())
    return Error(Code::refused, who + ": " + why);
  revise(draft, column.band).wanted[column.position] = to;
  return {};
}

}  // namespace sp::state
