#include "mgmt/status/state_warnings.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/host_secrets.h"
#include "mgmt/planning/down_reasons.h"
#include "mgmt/status/encryption_warnings.h"

namespace sp::mgmt {

namespace {

// All disks get the changes of seconds together; one that is so many behind the others gets none.
constexpr uint64_t changes_behind_max = 1000;
// For the case that no disk gets any. The map may be seconds ahead of all disks.
constexpr uint64_t changes_behind_map_max = 10 * changes_behind_max;

void add_strangers(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                   Findings& findings) {
  std::vector<DiskId> newer;
  std::string why;  // they all say the same
  for (const auto& service : reports) {
    for (const wire::Stranger& stranger : service.report.news.strangers) {
      if (stranger.disk == 0) continue;  // it could not be read: see why_down
      if (is_locked(stranger)) continue;
      if (stranger.kind == wire::StrangerKind::newer_state) {
        newer.push_back(stranger.disk);
        why = stranger.why;
        continue;
      }
      // A disk that is down for this reason says so itself.
      const auto row = map.disks.find(stranger.disk);
      if (row != map.disks.end() && !map.disk_serves(stranger.disk) &&
          why_down(map, reports, stranger.disk).cause == DownCause::refused)
        continue;
      findings
          .warn(FindingCode::disk_refused,
                fmt::format("{} on node {}, which calls itself disk {}, is refused: {}",
                            stranger.device, service.service.node, stranger.disk, stranger.why))
          .of_node(service.service.node);
    }
  }
  if (newer.empty()) return;
  if (newer.size() > 1 && why.starts_with("it has ")) why.replace(0, 6, "they have");
  findings
      .critical(FindingCode::state_old,
                fmt::format("disk{} {} refused: {}", newer.size() == 1 ? "" : "s",
                            some_numbers(newer) + (newer.size() == 1 ? " is" : " are"), why))
      .of_disks(newer);
}

// Writes do not wait for a copy that has no space, so a rebuild of the state may miss them.
void add_missing_copies(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                        Findings& findings) {
  std::vector<DiskId> without, old;
  uint64_t newest = 0;
  for (const auto& service : reports)
    for (const wire::DiskNews& news : service.report.news.disks)
      newest = std::max(newest, news.state_index);
  for (const auto& service : reports) {
    for (const wire::DiskNews& news : service.report.news.disks) {
      if (!map.disk_serves(news.disk) || map.disks.at(news.disk).server != service.service)
        continue;
      if (news.state_index == 0)
        without.push_back(news.disk);
      else if (news.state_index + changes_behind_max < newest ||
               news.state_index + changes_behind_map_max < map.index)
        old.push_back(news.disk);
    }
  }
  for (const auto& [disks, what] : {std::pair(&without,
                                              "no copy of the agreed state as it is now: the state "
                                              "may have outgrown the space for it"),
                                    std::pair(&old, "only an old copy of the agreed state")})
    if (!disks->empty())
      findings
          .warn(FindingCode::state_copy,
                fmt::format("disk{} {} keep{} {}", disks->size() == 1 ? "" : "s",
                            some_numbers(*disks), disks->size() == 1 ? "s" : "", what))
          .of_disks(*disks);
}

void add_lost_secrets(const map::Map& map, Findings& findings) {
  std::vector<std::string> hosts;
  for (const auto& [name, row] : map.host_secrets)
    if (map::is_lost(row)) hosts.push_back(name);
  if (!hosts.empty())
    findings.warn(FindingCode::target_trouble,
                  fmt::format("host{} {} refused: the state was rebuilt from disks, which keep no "
                              "secrets; set them with 'sp-target update-host'",
                              hosts.size() == 1 ? "" : "s",
                              some_of(hosts) + (hosts.size() == 1 ? " is" : " are")));
}

}  // namespace

void state_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                    Findings& findings) {
  add_strangers(map, reports, findings);
  add_missing_copies(map, reports, findings);
  add_lost_secrets(map, findings);
}

}  // namespace sp::mgmt
