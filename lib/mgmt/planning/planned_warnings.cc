#include "mgmt/planning/planned_warnings.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/band_rules.h"
#include "cluster/map/heal_rules.h"
#include "cluster/map/rooms.h"
#include "cluster/map/stop_check.h"
#include "mgmt/planning/cures.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

// What recovery leaves to a disk of each kind, while clients use it as well.
constexpr uint64_t copied_a_second_solid = 100 << 20, copied_a_second_turning = 40 << 20;

// Nobody has to end a maintenance. What is down later than this has other causes.
constexpr int64_t overdue_told_ms = int64_t{7} * 24 * 3600 * 1000;

bool contains(const std::vector<DiskId>& disks, DiskId disk) {
  return std::find(disks.begin(), disks.end(), disk) != disks.end();
}

std::string time_text(int64_t time_ms) {
  return fmt::format("{:%Y-%m-%d %H:%M} UTC",
                     fmt::gmtime(static_cast<std::time_t>(time_ms / 1000)));
}

// That of the node, or of something that runs or lies there.
bool lacks_something(const map::Map& map, NodeId node) {
  const auto row = map.nodes.find(node);
  if (row == map.nodes.end()) return false;
  return !row->second.up || std::any_of(map.disks.begin(), map.disks.end(), [&](const auto& disk) {
    return disk.second.server.node == node && !map.disk_serves(disk.first);
  });
}

void add_maintenance(const map::Map& map, const EndedMaintenance& ended, int64_t now_ms,
                     Findings& findings) {
  std::vector<std::pair<std::string, std::vector<NodeId>>> notes;  // one for all nodes of a room
  for (const auto& [id, row] : map.maintenance) {
    const std::string why = row.description.empty() ? "" : ", " + row.description;
    if (map::is_in_maintenance(row, now_ms)) {
      const std::string_view room = map::room_of_node(map, id);
      const std::string text =
          fmt::format("{} is in maintenance until {}{}",
                      map::is_room_in_maintenance(map, room, now_ms) ? fmt::format("room {}", room)
                                                                     : fmt::format("node {}", id),
                      time_text(row.until_ms), why);
      const auto same = std::ranges::find_if(notes, [&](auto& note) { return note.first == text; });
      (same == notes.end() ? notes.emplace_back(text, std::vector<NodeId>()) : *same)
          .second.push_back(id);
    } else if (now_ms - row.until_ms < overdue_told_ms && !ended.contains(row) &&
               lacks_something(map, id))
      findings
          .warn(FindingCode::maintenance,
                fmt::format("the maintenance of node {} was to end at {}{}: it is not back", id,
                            time_text(row.until_ms), why))
          .of_node(id);
  }
  for (const auto& [text, nodes] : notes)
    findings.note(FindingCode::maintenance, text).of_nodes(nodes);
}

std::string sets_and_columns(uint64_t sets, uint64_t columns) {
  if (columns == 0) return fmt::format("{} disk sets", sets);
  return fmt::format("{}{} columns", sets == 0 ? "" : fmt::format("{} disk sets and ", sets),
                     columns);
}

}  // namespace

void EndedMaintenance::follow(const map::Map& map, int64_t now_ms) {
  for (const auto& [id, row] : map.maintenance)
    if (now_ms >= row.until_ms && !contains(row) && !lacks_something(map, id))
      until_ms[id] = row.until_ms;
}

bool EndedMaintenance::contains(const map::Maintenance& row) const {
  const auto known = until_ms.find(row.node);
  return known != until_ms.end() && known->second == row.until_ms;
}

std::string in_room_of(const map::Map& map, DiskId disk) {
  const std::string_view room = map::room_of_disk(map, disk);
  return room.empty() || !map::has_group_in_rooms(map) ? "" : fmt::format(" in room {}", room);
}

bool is_expected_down(const map::Map& map, NodeId node, int64_t now_ms) {
  const auto row = map.maintenance.find(node);
  return row != map.maintenance.end() && map::is_in_maintenance(row->second, now_ms);
}

bool lacks_only_expected(const map::Map& map, const map::DiskSet& set, int64_t now_ms) {
  return std::all_of(set.target.begin(), set.target.end(), [&](DiskId disk) {
    const auto row = map.disks.find(disk);
    return contains(set.acting, disk) || (row != map.disks.end() && !map.disk_serves(disk) &&
                                          is_expected_down(map, row->second.server.node, now_ms));
  });
}

uint64_t seconds_to_copy(const map::Disk& disk, uint64_t bytes) {
  const uint64_t rate = disk.solid_state ? copied_a_second_solid : copied_a_second_turning;
  return (bytes + rate - 1) / rate;
}

uint64_t seconds_at_move_rate(const map::Map& map, const std::vector<SetId>& sets, uint64_t bytes) {
  std::set<ServiceId> senders;
  for (const SetId id : sets) {
    const auto set = map.sets.find(id);
    if (set == map.sets.end()) continue;
    if (const map::Service* const server = map.server_of(set->second.acting.front()))
      senders.insert(server->id);
  }
  const uint64_t rate = map::move_rate(map.cluster) * senders.size();
  return rate == 0 ? 0 : bytes / rate;
}

Draining draining(const map::Map& map, DiskId disk, uint64_t used) {
  Draining left;
  std::vector<SetId> paced;  // they lack no copy
  std::set<DiskId> awaited;  // a copy leaves only when all that replace it are complete
  const auto await = [&](DiskId other) {
    if (other != 0 && other != disk && !map.disk_serves(other)) awaited.insert(other);
  };
  for (const auto& [id, set] : map.sets) {
    const bool holds = contains(set.acting, disk) || contains(set.base, disk);
    if (!holds && !contains(set.target, disk)) continue;
    ++left.sets;
    const std::vector<DiskId> target = map::final_target(map, set);
    left.stuck += contains(target, disk) ? 1 : 0;
    if (!contains(set.acting, disk)) continue;
    paced.push_back(id);
    std::ranges::for_each(target, await);
  }
  for (const auto& [id, band] : map.bands) {
    for (size_t position = 0; position < band.columns.size(); ++position) {
      const DiskId wanted = band.wanted[position];
      if (band.columns[position] != disk && wanted != disk) continue;
      ++left.columns;
      left.columns_stuck += wanted == disk || wanted == 0 ? 1 : 0;
      await(wanted);
    }
  }
  if (left.empty()) return left;
  left.bytes = used;
  const auto care = map.disk_care.find(disk);
  const bool is_paused = care != map.disk_care.end() && care->second.drain == map::Drain::paused;
  if (!is_paused && left.stuck + left.columns_stuck > 0)
    left.waits_for =
        fmt::format("{} have nowhere to go: add disks of another fault set{}",
                    sets_and_columns(left.stuck, left.columns_stuck), in_room_of(map, disk));
  else if (!awaited.empty())
    left.waits_for = fmt::format("its copies cannot leave while {} {} {} down",
                                 awaited.size() == 1 ? "disk" : "disks", some_numbers(awaited),
                                 awaited.size() == 1 ? "is" : "are");
  if (!left.waits_for.empty()) return left;
  const auto row = map.disks.find(disk);
  if (row != map.disks.end()) left.seconds = seconds_to_copy(row->second, used);
  left.seconds = std::max(left.seconds, seconds_at_move_rate(map, paced, used));
  return left;
}

void planned_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                      const EndedMaintenance& ended, int64_t now_ms, Findings& findings) {
  add_maintenance(map, ended, now_ms, findings);
  std::map<DiskId, uint64_t> used;
  for (const auto& service : reports)
    for (const auto& disk : service.report.disks)
      used[disk.disk] = disk.blocks_used * limits::block_bytes;
  for (const auto& [id, care] : map.disk_care) {
    if (care.drain == map::Drain::off || care.healed_ms != 0 || !map.disks.contains(id)) continue;
    const Draining left = draining(map, id, used[id]);
    const std::string who = fmt::format("disk {}", id);
    const std::string rest =
        fmt::format("{}, {} are left there", sets_and_columns(left.sets, left.columns),
                    format_size(left.bytes));
    const auto is_rebuilt = [&map](const auto& row) {
      return !row.second.recovering.empty() &&
             row.second.acting.size() < map.groups.at(row.first.group).copies;
    };
    if (left.empty() && !map.disk_serves(id) && std::ranges::any_of(map.sets, is_rebuilt))
      findings
          .note(FindingCode::disk_drained, who + " is offline, and copies are still being rebuilt")
          .advise("; after that, run ", cures::forget(id))
          .of_disk(id);
    else if (left.empty() && !map.disk_serves(id))
      findings.note(FindingCode::disk_drained, who + " was drained and is offline")
          .advise(": run ", cures::forget(id))
          .of_disk(id);
    else if (left.empty())
      findings.note(FindingCode::disk_drained, who + " is empty, and may be pulled")
          .advise("; ", cures::cancel_drain(id), " takes it into use again")
          .of_disk(id);
    else if (care.drain == map::Drain::paused)
      findings
          .note(FindingCode::disk_drained,
                fmt::format("{} is being drained, which is paused: {}", who, rest))
          .of_disk(id);
    else if (!left.waits_for.empty())  // a disk that is down has its own warning
      findings
          .add(left.stuck + left.columns_stuck > 0 ? Severity::warning : Severity::note,
               FindingCode::disk_drained,
               fmt::format("{} is being drained, and {}", who, left.waits_for))
          .of_disk(id);
    else
      findings
          .note(FindingCode::disk_drained,
                fmt::format("{} is being drained: {}, about {}", who, rest,
                            format_duration(std::chrono::seconds(left.seconds))))
          .of_disk(id);
  }
}

}  // namespace sp::mgmt
