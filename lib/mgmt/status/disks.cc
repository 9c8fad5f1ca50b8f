// SpStatus: disks.
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/fault_sets.h"
#include "cluster/map/rooms.h"
#include "cluster/map/suspension.h"
#include "mgmt/planning/cures.h"
#include "mgmt/planning/disk_state.h"
#include "mgmt/planning/down_reasons.h"
#include "mgmt/planning/object_room.h"
#include "mgmt/planning/planned_warnings.h"
#include "mgmt/status/encryption_warnings.h"
#include "mgmt/status/parts.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

// One that could never be opened has no trial that could be repeated.
void find_retired(const map::Map& map, DiskId id, const std::string& why, Findings& findings) {
  Finding& finding = findings.warn(
      FindingCode::disk_retired,
      fmt::format("disk {} on node {} was retired: {}", id, map.disks.at(id).server.node, why));
  finding.of_disk(id);
  const auto care = map.disk_care.find(id);
  if (care != map.disk_care.end() && care->second.trial == map::Trial::retired)
    finding.advise(". If its drive is intact, ", cures::retest(id), " brings it back");
}

// An administrator has drained it, or has announced work on its node.
bool may_be_pulled(const map::Map& map, DiskId id, int64_t now_ms) {
  if (is_expected_down(map, map.disks.at(id).server.node, now_ms)) return true;
  const auto care = map.disk_care.find(id);
  return care != map.disk_care.end() && care->second.drain == map::Drain::on &&
         care->second.healed_ms == 0 && draining(map, id, 0).empty();
}

// Those whose node or server is down are said with that one, those that know a newer state
// together.
void find_down(const map::Map& map, const Reports& reports, DiskId id, int64_t now_ms,
               Findings& findings) {
  if (is_locked(reports, map.disks.at(id))) return;  // it has a finding of its own
  const DownReason reason = why_down(map, reports, id);
  const NodeId node = map.disks.at(id).server.node;
  const auto care = map.disk_care.find(id);
  if (map::is_suspended(map, id))
    findings
        .warn(FindingCode::disk_tested,
              fmt::format(
                  "disk {} on node {} is suspended for at least {}, unless it is needed: {}", id,
                  node, format_duration(map::suspension_time(care->second)), care->second.why))
        .advise(". After a repair, ", cures::retest(id), " ends the suspension")
        .of_disk(id);
  else if (care != map.disk_care.end() && care->second.trial == map::Trial::out)
    findings
        .warn(FindingCode::disk_tested,
              fmt::format("disk {} on node {} is out of use while its server tests it: {}", id,
                          node, reason.text))
        .advise(". After a repair, ", cures::retest(id), " tests it at once")
        .of_disk(id);
  else if (reason.cause == DownCause::retired)
    find_retired(map, id, reason.text, findings);
  else if (reason.cause == DownCause::device || reason.cause == DownCause::refused)
    findings
        .add(reason.cause == DownCause::device && may_be_pulled(map, id, now_ms)
                 ? Severity::note
                 : Severity::warning,
             reason.cause == DownCause::device ? FindingCode::disk_down : FindingCode::disk_refused,
             fmt::format("disk {} on node {} is down: {}", id, node, reason.text))
        .of_disk(id);
}

// `down`: the disks whose absence nobody has announced. Those without data do not count.
void find_fault_sets_down(const map::Map& map, const std::set<DiskId>& down, int64_t now_ms,
                          Findings& findings) {
  if (down.size() < 2) return;
  const std::string_view lost = lost_room(map, now_ms);
  const auto is_in_lost_room = [&](DiskId disk) { return map::room_of_disk(map, disk) == lost; };
  if (!lost.empty() && std::ranges::all_of(down, is_in_lost_room)) return;  // ROOM-DOWN says it
  std::set<DiskId> missed;
  const auto add = [&](const auto& disks) {
    for (const DiskId disk : disks)
      if (down.contains(disk)) missed.insert(disk);
  };
  for (const auto& [id, set] : map.sets) add(set.base), add(set.target);
  for (const auto& [id, band] : map.bands) add(band.columns);
  std::set<std::string> fault_sets;
  for (const DiskId disk : missed) fault_sets.insert(map::fault_set_of(map, disk));
  if (fault_sets.size() < 2) return;
  Finding& finding = findings.warn(FindingCode::fault_sets_down,
                                   fmt::format("{} fault sets lack disks: disks {} are down",
                                               fault_sets.size(), some_numbers(missed)));
  finding.of_disks(down).is_urgent = true;
  for (const auto& [id, node] : map.nodes)
    if (!node.up && !is_expected_down(map, id, now_ms)) finding.of_node(id);
}

void find_full(const std::map<DiskId, Filling>& filling, Findings& findings) {
  for (const bool full : {true, false}) {
    std::vector<DiskId> disks;
    uint64_t percent = 0;
    bool of_objects = true;
    for (const auto& [id, disk] : filling) {
      if ((disk.percent >= limits::fill_percent_critical) != full) continue;
      disks.push_back(id);
      percent = std::max(percent, disk.percent);
      of_objects = of_objects && disk.of_objects;
    }
    if (disks.empty()) continue;
    const bool one = disks.size() == 1;
    const std::string which = fmt::format(
        "disk{} {} {} {}{} % full{}", one ? "" : "s", some_numbers(disks), one ? "is" : "are",
        one ? "" : "up to ", percent, of_objects ? " of objects" : "");
    if (full)
      findings
          .critical(FindingCode::disk_full,
                    which + " and take" + (one ? "s" : "") +
                        " no writes that need more space: they wait until volumes or snapshots "
                        "are deleted, or disks added")
          .of_disks(disks);
    else
      findings.warn(FindingCode::disk_full, which).of_disks(disks);
  }
  if (!filling.empty())
    findings.warn(FindingCode::disk_full,
                  "what frees how much space: run sp-volume space, and sp-snap space");
}

void find_few_objects(const map::Map& map, const VolumeIndex& index, const Reports& reports,
                      Findings& findings) {
  std::vector<DiskId> disks;
  uint64_t most = 0;
  for (const auto& [id, percent] :
       objects_percent_after_snapshot(map, index, disk_usage(reports))) {
    if (percent < limits::fill_percent_warning) continue;
    disks.push_back(id);
    most = std::max(most, percent);
  }
  if (disks.empty()) return;
  findings
      .warn(FindingCode::disk_full,
            fmt::format("after another snapshot, disk{} {} could be {} % full of objects, so "
                        "snapshots {} refused: delete snapshots, or add disks",
                        disks.size() == 1 ? "" : "s", some_numbers(disks), most,
                        most > objects_percent_for_snapshots ? "are" : "will soon be"))
      .of_disks(disks);
}

}  // namespace

std::vector<DiskId> disks_where(const map::Map& map,
                                const std::function<bool(const map::Disk&)>& chosen) {
  std::vector<DiskId> disks;
  for (const auto& [id, disk] : map.disks)
    if (disk.failure.empty() && chosen(disk)) disks.push_back(id);
  return disks;
}

std::string with_disks(const std::vector<DiskId>& disks) {
  if (disks.empty()) return "";
  return fmt::format(", with disk{} {}", disks.size() == 1 ? "" : "s", some_numbers(disks));
}

FullDisks put_disks(Json& json, const map::Map& map, const VolumeIndex& index,
                    const Reports& reports, int64_t now_ms, Findings& findings) {
  std::map<DiskId, Filling> filling;
  std::set<DiskId> down;
  uint64_t up = 0, capacity = 0, used = 0;
  std::map<DiskId, const member::DiskReport*> usage;
  for (const auto& service : reports) {
    for (const auto& disk : service.report.disks) usage[disk.disk] = &disk;
  }
  for (const auto& [id, disk] : map.disks) {
    if (!map.disk_serves(id)) {
      find_down(map, reports, id, now_ms, findings);
      if (!is_expected_down(map, disk.server.node, now_ms)) down.insert(id);
      continue;
    }
    ++up;
    capacity += disk.capacity_bytes;
    const auto report = usage.find(id);
    if (report == usage.end()) continue;
    used += report->second->blocks_used * limits::block_bytes;
    const Filling of_disk = filling_of(*report->second);
    if (of_disk.percent >= limits::fill_percent_warning) filling[id] = of_disk;
  }
  find_fault_sets_down(map, down, now_ms, findings);
  find_full(filling, findings);
  find_few_objects(map, index, reports, findings);
  put_counts(json, "disks", up, map.disks.size());
  json.key("space")
      .begin_object()
      .put_number("capacity", capacity)
      .put_number("used", used)
      .end_object();
  FullDisks full;
  for (const auto& [id, disk] : filling) full[id] = disk.percent;
  return full;
}

}  // namespace sp::mgmt
