#include "mgmt/planning/healing.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/rooms.h"
#include "cluster/map/stop_check.h"
#include "mgmt/planning/forecast.h"
#include "mgmt/planning/planned_warnings.h"
#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

// A disk that fails again at once would otherwise take over copies that are being rebuilt, and
// leave them missing for another delay.
constexpr io::Duration return_settles_within = std::chrono::minutes(1);

io::Duration healing_delay(const map::Map& map) {
  return std::chrono::seconds(map::heal_after_s(map.cluster));
}

std::string whole_seconds_text(io::Duration time) {
  return format_duration(std::chrono::ceil<std::chrono::seconds>(time));
}

Rearrangement placed_by(const map::Map& map, const map::HealDisks& command) {
  if (command.group != 0) return placed_after_healing(map, command);
  std::set<std::string> groups;
  for (const DiskId disk : command.disks) groups.merge(placement_groups_with(map, disk));
  return placed_after(map, groups, [&command](map::Map& then) {
    for (const DiskId disk : command.disks)
      then.disk_care[disk].drain = command.undo ? map::Drain::off : map::Drain::on;
  });
}

// Empty unless the primaries have a placement group of their own, and all of it is down.
std::string advice_for_lost_home(const map::Map& map, GroupId group) {
  const map::Template& row = map.templates.at(map.groups.at(group).template_name);
  const auto home = map.placement_groups.find(row.place_tail);
  if (row.place_tail == row.place_all || home == map.placement_groups.end() ||
      std::ranges::any_of(home->second.disks, [&](DiskId disk) { return map.disk_serves(disk); }))
    return {};
  return "; all disks of its placement group " + row.place_tail +
         " are down, and 'sp-template update " + row.name + " --place-tail GROUP' chooses another";
}

std::string why_not_spread(const map::Map& map, const map::HealDisks& command,
                           const Rearrangement& change) {
  const std::vector<DiskId>& disks = command.disks;
  std::string why;
  for (const auto& [id, set] : map.sets) {
    if (command.group != 0 && (id.group != command.group || map::is_down(map, set))) continue;
    const std::vector<DiskId> before = map::final_target(map, set);
    const auto placed = change.sets.find(id);
    why = map::why_not_healed_to(map, id.group, disks, before,
                                 placed == change.sets.end() ? before : placed->second);
    if (why.empty()) continue;
    const bool by_room = map::spans_rooms(map.groups.at(id.group).copies);
    if (const std::string where = in_room_of(map, disks.front()); by_room && !why.ends_with(where))
      why += where;
    return why + advice_for_lost_home(map, id.group);
  }
  for (const auto& [id, after] : change.columns) {
    why = map::why_not_healed_to(map, id.group, disks, map.bands.at(id).wanted, after);
    if (!why.empty()) return why;
  }
  return why;
}

// A Forecast only estimates a disk that has not reported, and passes over columns of unknown size.
std::string why_uncounted(const map::Map& map, const Forecast& forecast,
                          const Forecast::Reports& reports, const Rearrangement& change) {
  std::set<DiskId> reported;
  for (const member::ServiceReport& service : reports)
    for (const member::DiskReport& disk : service.report.disks)
      if (disk.blocks_total > 0) reported.insert(disk.disk);
  for (const auto* rows : {&change.sets, &change.columns})
    for (const auto& [id, disks] : *rows)
      for (const DiskId disk : disks)
        if (!reported.contains(disk) && map.disk_serves(disk))
          return fmt::format("disk {} has not reported", disk);
  for (const auto& [group, figures] : forecast.codings())
    if (!figures.known && change.columns.contains({group, 0}))
      return fmt::format("the coded data of template {} is not counted yet",
                         map.groups.at(group).template_name);
  return {};
}

// Sets that are down cannot be counted, and stay where they are. Other templates do not move.
bool lacks_counts(const map::HealDisks& command, const Usage& usage, const Rearrangement& change) {
  if (usage.missing.empty()) return false;
  return command.group == 0 || std::ranges::any_of(change.sets, [&usage](const auto& row) {
           return !usage.sets.contains(row.first);
         });
}

// How many more disks the weakest set or band of the group may lose.
int64_t spare_disks(const map::Map& map, GroupId group) {
  int64_t least = INT64_MAX;
  for (auto at = map.sets.lower_bound({group, 0}); at != map.sets.end() && at->first.group == group;
       ++at)
    least = std::min(least, std::ssize(at->second.acting) - 1);
  for (auto at = map.bands.lower_bound({group, 0});
       at != map.bands.end() && at->first.group == group; ++at)
    least = std::min(
        least, int64_t{map::columns_serving(map, at->second)} - map::data_columns(at->second));
  return least;
}

// The disks to heal, as verdicts that are not judged yet.
std::vector<HealingVerdict> scopes_of(const map::Map& map, GroupId group) {
  const bool by_room = map::spans_rooms(map.groups.at(group).copies);
  std::map<std::string_view, std::vector<DiskId>> disks;
  for (const DiskId disk : map::disks_to_heal(map, group))
    disks[by_room ? map::room_of_disk(map, disk) : std::string_view()].push_back(disk);
  std::vector<HealingVerdict> scopes;
  scopes.reserve(disks.size());
  for (auto& [room, own] : disks)
    scopes.push_back({.group = group, .room = std::string(room), .disks = std::move(own)});
  return scopes;
}

// If all of the room is away, that says more than the count of its fault sets.
std::optional<map::Obstacle> obstacle_in_scope(const map::Map& map, const HealingVerdict& scope,
                                               int64_t now_ms) {
  auto obstacle = map::obstacle_to_healing(map, scope.disks, now_ms, scope.group);
  if (scope.room.empty() || (obstacle && obstacle->kind < map::Hindrance::fault_sets))
    return obstacle;
  if (map::is_room_in_maintenance(map, scope.room, now_ms))
    return map::Obstacle{map::Hindrance::maintenance, "room " + scope.room + " is in maintenance"};
  const auto serves_there = [&](const auto& disk) {
    return map.disk_serves(disk.first) && map::room_of_disk(map, disk.first) == scope.room;
  };
  if (std::ranges::any_of(map.disks, serves_there)) return obstacle;
  return map::Obstacle{map::Hindrance::fault_sets,
                       "room " + scope.room + " is down, and copies never leave their room"};
}

HealingVerdict judge_scope(const map::Map& map, const HealingWatch& watch, io::Instant now,
                           int64_t now_ms, HealingVerdict verdict) {
  const GroupId group = verdict.group;
  std::vector<DiskId> due;
  DiskId last = 0;
  for (const DiskId disk : verdict.disks) {
    const auto seen = watch.down.find(disk);
    const auto row = seen == watch.down.end() ? HealingWatch::Down{now, now} : seen->second;
    verdict.longest = std::max(verdict.longest, now - row.since);
    const io::Duration left = healing_delay(map) - (now - row.counts_from);
    if (left <= io::Duration::zero() && map::drain_for(map, disk, group) != map::Drain::paused)
      due.push_back(disk);
    if (left <= verdict.left) continue;
    verdict.left = left;
    last = disk;
  }
  if (group != 0 && !due.empty()) {
    verdict.disks = std::move(due);
    verdict.left = {};
    last = 0;
  }
  verdict.obstacle = obstacle_in_scope(map, verdict, now_ms);
  if (verdict.obstacle) return verdict;
  const auto misfit = watch.of_down.find(verdict.scope());
  if (last != 0)
    verdict.obstacle = {map::Hindrance::delay, fmt::format("disk {} has {} left to return", last,
                                                           whole_seconds_text(verdict.left))};
  else if (misfit != watch.of_down.end() && misfit->second.disks == verdict.disks)
    verdict.obstacle = misfit->second.obstacle;
  return verdict;
}

std::vector<std::vector<DiskId>> choices_of(const map::Map& map, const HealingVerdict& verdict) {
  std::vector<std::vector<DiskId>> choices{verdict.disks};
  std::map<std::string, std::vector<DiskId>> by_fault_set;
  for (const DiskId disk : verdict.disks)
    by_fault_set[map::fault_set_of(map, disk)].push_back(disk);
  if (verdict.group != 0 && by_fault_set.size() > 1)
    for (auto& [name, disks] : by_fault_set) choices.push_back(std::move(disks));
  return choices;
}

// A return is checked like added disks are, with estimates for what cannot be counted.
std::optional<map::Obstacle> misfit_of(const map::Map& map, const map::HealDisks& command,
                                       const std::vector<member::ServiceReport>& reports,
                                       const Usage& usage) {
  const Rearrangement change = placed_by(map, command);
  Forecast forecast(map, reports, &usage);
  if (!command.undo) {
    if (std::string why = why_not_spread(map, command, change); !why.empty())
      return map::Obstacle{map::Hindrance::placement, std::move(why)};
    const std::string why = lacks_counts(command, usage, change)
                                ? usage.missing
                                : why_uncounted(map, forecast, reports, change);
    if (!why.empty())
      return map::Obstacle{map::Hindrance::uncounted, "the free space is not known: " + why};
  }
  const Status fits = command.undo ? forecast.check_relief(change) : forecast.check(change);
  if (fits.ok() || SP_PLANTED_BUG(heal_overfills_disks)) return std::nullopt;
  return map::Obstacle{map::Hindrance::space, fits.error().message()};
}

}  // namespace

void HealingWatch::follow(const map::Map& map, io::Instant now, int64_t now_ms) {
  if (incarnation != map.cluster.incarnation) *this = {.incarnation = map.cluster.incarnation};
  forget_changed(map);
  const std::vector<DiskId> disks = map::disks_to_heal(map);
  // The count of a disk that returns pauses until the disk has caught up, and only then ends.
  std::set<DiskId> behind;
  if (!down.empty())
    for (const auto& [id, set] : map.sets)
      behind.insert(set.recovering.begin(), set.recovering.end());
  std::erase_if(down, [&](const auto& row) {
    return !std::ranges::binary_search(disks, row.first) && !behind.contains(row.first) &&
           !SP_PLANTED_BUG(heal_adds_up_short_outages);
  });
  for (auto& [disk, row] : down) {
    const io::Duration passed = now - std::exchange(row.seen, now);
    if (behind.contains(disk)) row = {row.since + passed, row.counts_from + passed, now};
  }
  for (const DiskId disk : disks) {
    Down& row = down.try_emplace(disk, Down{now, now, now}).first->second;
    if (is_expected_down(map, map.disks.at(disk).server.node, now_ms)) row.counts_from = now;
  }
  for (const auto& [disk, care] : map.disk_care)
    if (map::is_healed(map, disk) && map.disk_serves(disk)) back.try_emplace(disk, now);
  if (down.empty()) of_down = {};
  if (back.empty()) of_back = {};
}

void HealingWatch::forget_changed(const map::Map& map) {
  std::erase_if(back, [&map](const auto& row) {
    return !map.disk_serves(row.first) || !map::is_healed(map, row.first);
  });
}

std::vector<HealingVerdict> judge_templates(const map::Map& map, const HealingWatch& watch,
                                            io::Instant now, int64_t now_ms) {
  if (map::disks_to_heal(map).empty()) return {};
  if (SP_PLANTED_BUG(heal_waits_for_other_templates))
    return {judge_scope(map, watch, now, now_ms, {.disks = map::disks_to_heal(map)})};
  std::set<std::pair<int64_t, GroupId>> order;
  for (const auto& [name, row] : map.templates)
    order.emplace(spare_disks(map, row.group), row.group);
  std::vector<HealingVerdict> verdicts;
  for (const auto& [spare, group] : order)
    for (HealingVerdict& scope : scopes_of(map, group))
      verdicts.push_back(judge_scope(map, watch, now, now_ms, std::move(scope)));
  return verdicts;
}

HealingVerdict judge_healing(const map::Map& map, const HealingWatch& watch, io::Instant now,
                             int64_t now_ms) {
  HealingVerdict all{.disks = map::disks_to_heal(map)};
  for (const HealingVerdict& verdict : judge_templates(map, watch, now, now_ms)) {
    if (!all.obstacle) all.obstacle = verdict.obstacle;
    all.longest = std::max(all.longest, verdict.longest);
    all.left = std::max(all.left, verdict.left);
  }
  return all;
}

// The servers of a node start one after the other. The first waits for the last, for a while.
HealingVerdict judge_return(const map::Map& map, const HealingWatch& watch, io::Instant now) {
  const io::Duration settle = std::min(healing_delay(map), return_settles_within);
  HealingVerdict verdict;
  std::vector<DiskId> settled;
  for (const auto& [disk, since] : watch.back) {
    verdict.disks.push_back(disk);
    verdict.longest = std::max(verdict.longest, now - since);
    verdict.left = std::max(verdict.left, settle - (now - since));
    if (now - since >= settle) settled.push_back(disk);
  }
  if (settled != verdict.disks && verdict.longest < 2 * settle) {
    verdict.obstacle = {map::Hindrance::delay, fmt::format("a disk has to stay up for {} more",
                                                           whole_seconds_text(verdict.left))};
    return verdict;
  }
  verdict.disks = std::move(settled);
  verdict.left = {};
  if (watch.of_back.disks == verdict.disks) verdict.obstacle = watch.of_back.obstacle;
  return verdict;
}

HealingFit fit_healing(const map::Map& map, const HealingVerdict& verdict, bool undo,
                       int64_t now_ms, const std::vector<member::ServiceReport>& reports,
                       const Usage& usage) {
  HealingFit fit;
  for (const std::vector<DiskId>& disks : choices_of(map, verdict)) {
    if (!undo && map::obstacle_to_healing(map, disks, now_ms, verdict.group)) continue;
    const map::HealDisks command{disks, undo, now_ms, verdict.group};
    const auto obstacle = misfit_of(map, command, reports, usage);
    if (!obstacle) return {command, fit.misfit};
    if (!fit.misfit) fit.misfit = obstacle;
  }
  return fit;
}

}  // namespace sp::mgmt
