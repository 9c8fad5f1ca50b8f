#include "mgmt/healing.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/band_rules.h"
#include "mgmt/forecast.h"
#include "mgmt/status/planned_warnings.h"
#include "platform/base/planted.h"
#include "platform/base/units.h"

namespace sp::api {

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
  std::set<std::string> groups;
  for (const DiskId disk : command.disks) groups.merge(placement_groups_with(map, disk));
  return placed_after(map, groups, [&command](map::Map& then) {
    for (const DiskId disk : command.disks)
      then.disk_care[disk].drain = command.undo ? map::Drain::off : map::Drain::on;
  });
}

std::string why_not_spread(const map::Map& map, const std::vector<DiskId>& disks,
                           const Rearrangement& change) {
  std::string why;
  for (const auto& [id, set] : map.sets) {
    const std::vector<DiskId> before = map::final_target(map, set);
    const auto placed = change.sets.find(id);
    why = map::why_not_healed_to(map, id.group, disks, before,
                                 placed == change.sets.end() ? before : placed->second);
    if (!why.empty()) return why;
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

}  // namespace

void HealingWatch::follow(const map::Map& map, io::Instant now, int64_t now_ms) {
  if (incarnation != map.cluster.incarnation) *this = {.incarnation = map.cluster.incarnation};
  forget_changed(map);
  const std::vector<DiskId> disks = map::disks_to_heal(map);
  std::erase_if(down,
                [&](const auto& row) { return !std::ranges::binary_search(disks, row.first); });
  for (const DiskId disk : disks) {
    Down& row = down.try_emplace(disk, Down{now, now}).first->second;
    if (is_expected_down(map, map.disks.at(disk).server.node, now_ms)) row.counts_from = now;
  }
  for (const auto& [disk, care] : map.disk_care)
    if (map::is_healed(map, disk) && map.disk_serves(disk)) back.try_emplace(disk, now);
  if (down.empty()) of_down = {};
  if (back.empty()) of_back = {};
}

void HealingWatch::forget_changed(const map::Map& map) {
  if (!SP_PLANTED_BUG(heal_adds_up_short_outages))
    std::erase_if(down, [&map](const auto& row) { return map.disk_serves(row.first); });
  std::erase_if(back, [&map](const auto& row) {
    return !map.disk_serves(row.first) || !map::is_healed(map, row.first);
  });
}

HealingVerdict judge_healing(const map::Map& map, const HealingWatch& watch, io::Instant now,
                             int64_t now_ms) {
  HealingVerdict verdict;
  verdict.disks = map::disks_to_heal(map);
  if (verdict.disks.empty()) return verdict;
  DiskId last = 0;
  for (const DiskId disk : verdict.disks) {
    const auto seen = watch.down.find(disk);
    const auto row = seen == watch.down.end() ? HealingWatch::Down{now, now} : seen->second;
    verdict.longest = std::max(verdict.longest, now - row.since);
    const io::Duration left = healing_delay(map) - (now - row.counts_from);
    if (left <= verdict.left) continue;
    verdict.left = left;
    last = disk;
  }
  verdict.obstacle = map::obstacle_to_healing(map, verdict.disks, now_ms);
  if (verdict.obstacle) return verdict;
  if (last != 0)
    verdict.obstacle = {map::Hindrance::delay, fmt::format("disk {} has {} left to return", last,
                                                           whole_seconds_text(verdict.left))};
  else if (watch.of_down.disks == verdict.disks)
    verdict.obstacle = watch.of_down.obstacle;
  return verdict;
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

// A return is checked like added disks are, with estimates for what cannot be counted.
std::optional<map::Obstacle> misfit_of(const map::Map& map, const map::HealDisks& command,
                                       const std::vector<member::ServiceReport>& reports,
                                       const Usage& usage) {
  const Rearrangement change = placed_by(map, command);
  Forecast forecast(map, reports, &usage);
  if (!command.undo) {
    if (std::string why = why_not_spread(map, command.disks, change); !why.empty())
      return map::Obstacle{map::Hindrance::placement, std::move(why)};
    const std::string why =
        usage.missing.empty() ? why_uncounted(map, forecast, reports, change) : usage.missing;
    if (!why.empty())
      return map::Obstacle{map::Hindrance::uncounted, "the free space is not known: " + why};
  }
  const Status fits = command.undo ? forecast.check_relief(change) : forecast.check(change);
  if (fits.ok() || SP_PLANTED_BUG(heal_overfills_disks)) return std::nullopt;
  return map::Obstacle{map::Hindrance::space, fits.error().message()};
}

}  // namespace sp::api
