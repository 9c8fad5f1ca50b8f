#include "mgmt/planning/down_reasons.h"

#include <fmt/format.h>

#include "cluster/map/disk_rules.h"

namespace sp::mgmt {

namespace {

DownReason reported_reason(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                           DiskId disk) {
  const map::Disk& row = map.disks.at(disk);
  const auto node = map.nodes.find(row.server.node);
  if (node == map.nodes.end() || !node->second.up)
    return {DownCause::node, fmt::format("node {} is down", row.server.node)};
  const std::string unit = fmt::format("sp-serve@{}", row.server.instance);
  const auto server = map.services.find(row.server);
  if (server == map.services.end() || !server->second.up)
    return {DownCause::server, fmt::format("its server does not run: start {}", unit)};
  for (const auto& service : reports) {
    if (service.service != row.server) continue;
    for (const wire::Stranger& stranger : service.report.news.strangers) {
      const bool unread = stranger.disk == 0 && stranger.device == row.device;
      if (stranger.disk != disk && !unread) continue;
      const DownCause cause = unread ? DownCause::device
                              : stranger.kind == wire::StrangerKind::newer_state
                                  ? DownCause::state
                                  : DownCause::refused;
      // What could not be opened begins with its path.
      return {cause, stranger.why.starts_with(stranger.device)
                         ? stranger.why
                         : fmt::format("{}: {}", stranger.device, stranger.why)};
    }
  }
  return {DownCause::device,
          fmt::format("its server runs, and did not find it: does {} exist, and is it in sp.toml? "
                      "{} opens disks when it starts",
                      row.device.empty() ? "its device" : row.device, unit)};
}

}  // namespace

// A server that keeps a damaged disk open knows more than it did when the disk failed.
DownReason why_down(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                    DiskId disk) {
  const std::string& failure = map.disks.at(disk).failure;
  DownReason reason = reported_reason(map, reports, disk);
  if (!failure.empty() && reason.text.find(map::advice_to_format) == std::string::npos)
    reason = {DownCause::retired, failure};
  reason.text = map::with_safe_advice(map, disk, std::move(reason.text));
  return reason;
}

}  // namespace sp::mgmt
