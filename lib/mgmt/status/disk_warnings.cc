#include "mgmt/status/disk_warnings.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "api/fields.h"
#include "cluster/map/lineage.h"
#include "cluster/map/suspension.h"
#include "cluster/wire/usage_messages.h"
#include "mgmt/planning/cures.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

constexpr uint64_t repairs_worth_saying = 100;
constexpr int64_t day_ms = 24 * 3600 * 1000;
constexpr int64_t scrub_late_ms = 45 * day_ms;
constexpr size_t ranges_shown_max = 5;

void look_at_disk(const map::Disk& disk, const wire::DiskNews& news, int64_t now_ms,
                  std::vector<DiskId>& late, Findings& findings) {
  const std::string who = fmt::format("disk {} on node {}", disk.id, disk.server.node);
  if (news.blocks_repaired >= repairs_worth_saying)
    findings
        .warn(
            FindingCode::disk_errors,
            fmt::format("{}: {} blocks were damaged, and are repaired: replace it before it fails",
                        who, news.blocks_repaired))
        .of_disk(disk.id);
  if (!news.journal.problem.empty())
    findings
        .warn(FindingCode::journal,
              fmt::format("{} works without its journal {}, so its writes are slow: {}", who,
                          news.journal.path, news.journal.problem))
        .advise(". The server tests it again; ", cures::use_journal(disk.id, news.journal.path),
                " uses it at once")
        .of_disk(disk.id);
  // Never verified in full, it counts from the beginning. A date far ahead is of a wrong clock.
  const int64_t last_ms = news.scrub_ended_ms != 0 ? news.scrub_ended_ms : news.scrub_begun_ms;
  if (last_ms != 0 && std::abs(now_ms - last_ms) > scrub_late_ms) late.push_back(disk.id);
}

// Virtual drives often claim to rotate, and name no model.
void find_without_journal(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                          Findings& findings) {
  std::vector<DiskId> disks;
  for (const auto& service : reports) {
    for (const wire::DiskNews& news : service.report.news.disks) {
      const auto disk = map.disks.find(news.disk);
      if (disk != map.disks.end() && !disk->second.solid_state && !disk->second.model.empty() &&
          news.journal.path.empty())
        disks.push_back(news.disk);
    }
  }
  if (disks.empty()) return;
  findings
      .note(FindingCode::journal,
            fmt::format("hard disk{} {} {} no journal on flash, so each write waits for a seek",
                        disks.size() == 1 ? "" : "s", some_numbers(disks),
                        disks.size() == 1 ? "has" : "have"))
      .of_disks(disks);
}

// A volume or snapshot whose newest content the layer is, or who has written it.
std::string who_has(const map::Map& map, VolumeId layer) {
  VolumeId id = map.lineages.contains(layer) ? 0 : layer;
  for (const auto& [volume, lineage] : map.lineages)
    if (lineage.layer == layer) id = volume;
  auto found = map.volumes.find(id);
  if (found == map.volumes.end()) found = map.volumes.find(map::writer_of(map, layer));
  if (found == map.volumes.end()) return "what a deleted volume has left";
  return (map::is_snapshot(map, found->first) ? "snapshot " : "volume ") +
         shown_name(map, found->second);
}

void find_lost(const map::Map& map, const std::vector<member::ServiceReport>& reports,
               Findings& findings) {
  std::set<std::tuple<VolumeId, uint64_t, uint64_t>> ranges;  // several copies tell of the same
  for (const auto& service : reports)
    for (const wire::LostRange& lost : service.report.news.lost)
      ranges.emplace(lost.layer, lost.offset, lost.length);
  size_t shown = 0;
  for (const auto& [layer, offset, length] : ranges) {
    if (shown++ == ranges_shown_max) break;
    findings.critical(FindingCode::data_lost,
                      fmt::format("{}, {} at {}: no copy has it intact", who_has(map, layer),
                                  format_size(length), offset));
  }
  if (ranges.size() > ranges_shown_max)
    findings.critical(FindingCode::data_lost, fmt::format("{} more ranges are lost likewise",
                                                          ranges.size() - ranges_shown_max));
}

// What a server says of its own disk is more exact than what its peers see.
void find_sick(const map::Map& map, const std::vector<member::ServiceReport>& reports,
               std::map<DiskId, wire::DiskVerdict> sick, Findings& findings) {
  for (const auto& service : reports) {
    for (const DiskId disk : service.report.news.slow.disks)
      if (map.disk_serves(disk) && !sick.contains(disk))
        sick[disk] = {"it answers far more slowly than the other copies, or fails again and again",
                      map::why_not_suspended(map, disk)};
  }
  for (const auto& [disk, verdict] : sick) {
    // A refusal ends with advice for an administrator who wanted to eject the disk.
    const std::string why = verdict.why_kept.substr(0, verdict.why_kept.find("; "));
    findings
        .warn(FindingCode::disk_errors,
              fmt::format("disk {} on node {} works badly: {}. {}", disk,
                          map.disks.at(disk).server.node, verdict.fault,
                          why.empty() ? "It is being taken out" : "It stays in use: " + why))
        .of_disk(disk);
  }
}

}  // namespace

void disk_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                   int64_t now_ms, Findings& findings) {
  find_without_journal(map, reports, findings);
  std::vector<DiskId> late;
  std::map<DiskId, wire::DiskVerdict> sick;
  for (const auto& service : reports) {
    for (const wire::DiskNews& news : service.report.news.disks) {
      const auto disk = map.disks.find(news.disk);
      if (!map.disk_serves(news.disk) || disk->second.server != service.service) continue;
      look_at_disk(disk->second, news, now_ms, late, findings);
      if (!news.verdict.fault.empty()) sick[news.disk] = news.verdict;
    }
  }
  if (!late.empty())
    findings
        .warn(FindingCode::scrub_late,
              fmt::format("disk{} {} {} not been verified in full for {} days: look at "
                          "'sp-scrub status'",
                          late.size() == 1 ? "" : "s", some_numbers(late),
                          late.size() == 1 ? "has" : "have", scrub_late_ms / day_ms))
        .of_disks(late);
  find_sick(map, reports, std::move(sick), findings);
  find_lost(map, reports, findings);
}

}  // namespace sp::mgmt
