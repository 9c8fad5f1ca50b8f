#include "mgmt/planning/split_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

#include "cluster/map/band_rules.h"
#include "cluster/map/split_rules.h"
#include "mgmt/planning/erasure.h"

namespace sp::mgmt {

namespace {

// Writes to these sets wait until they are activated again, so few split at a time.
constexpr uint32_t split_step_max = 64, steps_least = 4;
// A coded group needs three copies of one step at a time.
constexpr uint32_t coded_steps_least = 32;

uint32_t step_of(const map::AllocationGroup& group, const map::Coding* coding) {
  if (coding != nullptr && coding->thawing != 0) return coding->thawing_sets;
  const uint32_t whole = std::bit_floor(group.set_count);
  const uint32_t step = coding == nullptr ? std::clamp(whole / steps_least, 1U, split_step_max)
                                          : std::clamp<uint32_t>(whole / coded_steps_least,
                                                                 coding->data, split_step_max);
  return std::min(step, map::left_to_split(group));
}

const map::DiskSet& row_at(const map::Map& map, GroupId group, uint32_t index) {
  return map.sets.at({group, static_cast<uint16_t>(index)});
}

// A new epoch would start that recovery again.
std::string rebuild_in_the_way(const map::Map& map, const map::AllocationGroup& group,
                               uint32_t count) {
  const uint32_t next = map::next_to_split(group);
  for (uint32_t index = next; index < next + count; ++index) {
    const map::DiskSet& set = row_at(map, group.id, index);
    if (set.acting.size() < group.copies && !set.recovering.empty())
      return fmt::format("disk set {}.{} is rebuilding a copy", group.id, index);
  }
  return {};
}

bool is_last_step_over(const map::Map& map, const map::AllocationGroup& group, uint32_t count) {
  if (group.first_set_count == 0) return true;
  for (uint32_t back = 1; back <= std::min(count, group.set_count); ++back) {
    const map::DiskSet& set = row_at(map, group.id, group.set_count - back);
    if (!set.activated && map.disk_serves(set.acting.front())) return false;
  }
  return true;
}

std::string lack_of_space(const map::Map& map, const map::AllocationGroup& group, uint32_t count,
                          const std::vector<member::ServiceReport>& reports) {
  const Codings codings = codings_of(map, reports);
  const CodedFigures& figures = codings.at(group.id);
  if (!figures.known) return "not all disk sets have reported how much of them is coded";
  const uint32_t sets_before = std::max(std::bit_floor(group.set_count), 1U);
  // The sets of earlier steps may be copies still, or coded again. Each of these is an upper bound.
  const uint64_t blocks = std::min(figures.coded / map::left_to_split(group),
                                   (figures.coded + figures.plain) / sets_before) /
                          limits::block_bytes;
  if (blocks == 0) return {};
  DiskUsage usage = disk_usage(reports);
  const uint32_t next = map::next_to_split(group);
  for (uint32_t index = next; index < next + count; ++index) {
    const map::DiskSet& set = row_at(map, group.id, index);
    for (const auto* const disks : {&set.acting, &set.recovering}) {
      for (const DiskId disk : *disks) {
        member::DiskReport& fill = usage[disk];
        fill.blocks_used += blocks;
        if (fill.blocks_used * 100 > fill.blocks_total * fill_percent_thawing)
          return fmt::format(
              "coded data goes back to copies for the split, and disk {} would be more than {} % "
              "full",
              disk, fill_percent_thawing);
      }
    }
  }
  return {};
}

}  // namespace

SplitStep next_split(const map::Map& map, const map::AllocationGroup& group,
                     const std::vector<member::ServiceReport>* reports) {
  SplitStep step;
  step.goal = map::set_count_goal(map, group);
  const map::Coding* const coding = map::coding_of(map, group.id);
  const bool is_thawing = coding != nullptr && coding->thawing != 0;
  const auto waits = [&step](std::string why) {
    step.waits_for = std::move(why);
    return step;
  };
  if (is_thawing && (step.goal == group.set_count || map.cluster.splitting_off))
    step.command = {group.id, group.set_count, 0};
  if (step.goal == group.set_count) return step;
  if (map.cluster.splitting_off) return waits("splitting is turned off");
  const uint32_t count = step_of(group, coding);
  if (std::string why = why_not_split(map, group, count); !why.empty()) return waits(why);
  if (std::string why = rebuild_in_the_way(map, group, count); !why.empty()) return waits(why);
  if (!is_last_step_over(map, group, count)) return step;
  if (coding != nullptr && !coding->thawed) {
    if (coding->bytes_per_second == 0) return waits("its erasure coding is paused");
    if (is_thawing && reports != nullptr) {
      const CodedFigures figures = codings_of(map, *reports)[group.id];
      if (figures.stripes_lost > 0) return waits(lost_blocks_in_the_way);
      if (figures.trouble == wire::no_room_for_copies) return waits(figures.trouble);
    }
    if (is_thawing) return step;
    step.needs_reports = reports == nullptr;
    if (step.needs_reports) return step;
    if (std::string why = lack_of_space(map, group, count, *reports); !why.empty())
      return waits(why);
  }
  step.command = {group.id, group.set_count, count};
  step.places_again = count == map::left_to_split(group);
  return step;
}

const SplitMisfit* misfit_in_the_way(const SplitMisfits& misfits, const map::AllocationGroup& group,
                                     const SplitStep& step) {
  const auto found = misfits.find(group.id);
  const bool applies =
      step.places_again && found != misfits.end() && found->second.set_count == group.set_count;
  return applies ? &found->second : nullptr;
}

}  // namespace sp::mgmt
