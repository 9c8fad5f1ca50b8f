// Disk sets that split (map/split.h).
#include <algorithm>
#include <bit>

#include "cluster/map/band_rules.h"
#include "cluster/map/split_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/coding.h"
#include "consensus/state/place.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::state {

namespace {

// Each copy of a set keeps some records in the log of its disk.
constexpr size_t copies_per_disk_max = 1024;

Result<const map::AllocationGroup*> group_to_split(const Draft& draft, GroupId id) {
  const auto* const group = draft.find<map::AllocationGroup>(id);
  if (group != nullptr) return group;
  return Error(Code::not_found, "allocation group " + std::to_string(id) +
                                    " does not exist; its template may have been deleted");
}

Status check_set_count(const Draft& draft, const map::AllocationGroup& group, uint32_t count) {
  const bool is_coded = draft.find<map::Coding>(group.id) != nullptr;
  const uint32_t most = is_coded ? map::coded_sets_max : limits::sets_per_group_max;
  if (count <= most) return {};
  return Error(Code::refused, "template '" + group.template_name + "' can have at most " +
                                  std::to_string(most) + " disk sets" +
                                  (is_coded ? ", because it is erasure coded" : ""));
}

// No loan under an earlier revision is sealed any more.
void revise_bands(Draft& draft, const map::AllocationGroup& group, uint32_t count) {
  const uint32_t k = draft.find<map::Coding>(group.id)->data, next = map::next_to_split(group);
  for (uint32_t index = next / k; index < (next + count) / k; ++index) {
    auto& band = draft.edit<map::Band>({group.id, static_cast<uint16_t>(index)});
    band.revision = map::next_revision(draft.map(), band);
  }
}

Status begin_thawing(Draft& draft, const map::AllocationGroup& group, uint32_t count) {
  SP_TRY(const VolumeId id, new_volume_id(draft, "template '" + group.template_name + "'"));
  auto& coding = draft.edit<map::Coding>(group.id);
  coding.thawing_sets = count;
  coding.thawing = id;
  coding.thawed = false;
  revise_bands(draft, group, count);
  return {};
}

// All of these sets get one epoch, so the numbers of a unit's stripes rise whichever set codes it.
void split(Draft& draft, const map::AllocationGroup& group, uint32_t count) {
  const uint32_t next = map::next_to_split(group);
  const auto set_at = [&group](uint32_t index) {
    return SetId{group.id, static_cast<uint16_t>(index)};
  };
  uint32_t epoch = 0;
  for (uint32_t index = next; index < next + count; ++index)
    epoch = std::max(epoch, draft.find<map::DiskSet>(set_at(index))->epoch + 1);
  for (uint32_t index = next; index < next + count; ++index) {
    auto& set = draft.edit<map::DiskSet>(set_at(index));
    set.epoch = epoch;
    set.activated = false;
    ++set.revision;
  }
  if (draft.find<map::Coding>(group.id) != nullptr) {
    SP_PROBE(state_coded_sets_split);
    revise_bands(draft, group, count);
    map::stop_thawing(draft.edit<map::Coding>(group.id));
  }
  const map::SplitRows rows = map::split_rows(draft.map(), group.id, count);
  draft.edit<map::AllocationGroup>(group.id) = rows.group;
  for (const map::DiskSet& row : rows.sets) draft.edit<map::DiskSet>(row.id) = row;
  for (const map::Loss& row : rows.losses) draft.edit<map::Loss>(row.set) = row;
  for (const map::Band& row : rows.bands) draft.edit<map::Band>(row.id) = row;
  SP_PROBE(state_sets_split);
  // Shares that a balancing has chosen were for sets of twice the size, and for far fewer disks.
  if (std::has_single_bit(rows.group.set_count)) place_with(draft, group.id, 0, true);
}

}  // namespace

size_t end_thawings(Draft& draft, const std::vector<VolumeId>& empty) {
  std::vector<GroupId> over;
  for (const auto& [group, coding] : draft.map().codings) {
    if (coding.thawing != 0 && !coding.thawed && std::ranges::count(empty, coding.thawing) != 0)
      over.push_back(group);
  }
  for (const GroupId group : over) draft.edit<map::Coding>(group).thawed = true;
  return over.size();
}

Status apply_one(Draft& draft, const map::SplitSets& command) {
  SP_TRY(const auto* const known, group_to_split(draft, command.group));
  const map::AllocationGroup group = *known;
  const std::string who = "template '" + group.template_name + "'";
  if (group.set_count != command.set_count)
    return Error(Code::stale,
                 who + " has " + std::to_string(group.set_count) + " disk sets by now");
  const auto* const coding = draft.find<map::Coding>(group.id);
  if (command.count == 0) {
    if (coding != nullptr) map::stop_thawing(draft.edit<map::Coding>(group.id));
    return {};
  }
  if (command.count > map::left_to_split(group) ||
      (coding != nullptr && command.count % coding->data != 0))
    return Error(Code::invalid, who + ": so many disk sets cannot be split in one step");
  SP_CHECK(check_set_count(draft, group, group.set_count + command.count));
  // The administrator may have decided otherwise while the command was on its way.
  if (draft.map().cluster.splitting_off || group.set_count >= set_count_goal(draft.map(), group))
    return Error(Code::stale, who + " is not to get more disk sets");
  if (const std::string why = why_not_split(draft.map(), group, command.count); !why.empty())
    return Error(Code::transient, who + " cannot be split now: " + why);
  if (coding != nullptr && !SP_PLANTED_BUG(split_leaves_stripes)) {
    if (coding->thawing == 0) return begin_thawing(draft, group, command.count);
    if (!coding->thawed || coding->thawing_sets != command.count)
      return Error(Code::transient, who + " cannot be split now: the disk sets still have stripes");
  }
  split(draft, group, command.count);
  return {};
}

Status apply_one(Draft& draft, const map::WantSets& command) {
  SP_TRY(const auto* const group, group_to_split(draft, command.group));
  if (command.count != map::sets_by_disks) {
    const uint32_t least = std::bit_ceil(group->set_count);
    if (!std::has_single_bit(command.count))
      return Error(Code::invalid, "the number of disk sets must be a power of two");
    if (command.count < least)
      return Error(Code::refused, "disk sets are never merged: give template '" +
                                      group->template_name + "' at least " + std::to_string(least));
    SP_CHECK(check_set_count(draft, *group, command.count));
    const size_t disks = disk_count_of(draft.map(), *group);
    if (command.count > least &&
        size_t{command.count} * group->copies > copies_per_disk_max * disks)
      return Error(Code::refused, "each of the " + std::to_string(disks) +
                                      " disks would hold more than " +
                                      std::to_string(copies_per_disk_max) +
                                      " disk sets; ask for fewer, or add disks first");
  }
  draft.edit<map::AllocationGroup>(command.group).sets_wanted = command.count;
  return {};
}

}  // namespace sp::state
