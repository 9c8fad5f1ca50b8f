// Verdicts on the cluster, a node, a disk: the findings of mgmt/status that are about it, and its
// figures.
#include <fmt/format.h>

#include <algorithm>

#include "api/findings.h"
#include "platform/base/limits.h"
#include "tools/check/judge.h"

namespace sp::check {

namespace {

constexpr auto fill_percent_warning = static_cast<int64_t>(limits::fill_percent_warning);
constexpr auto fill_percent_critical = static_cast<int64_t>(limits::fill_percent_critical);

Level level_of(const api::Value& finding) {
  const std::string severity = finding["severity"].text_or_empty();
  if (severity == "warning")
    return finding["urgent"].boolean_or_false() ? Level::critical : Level::warning;
  if (severity != "critical") return Level::ok;
  return api::applications_wait(finding["code"].text_or_empty()) ? Level::call : Level::critical;
}

void add_finding(Verdict& verdict, const api::Value& finding) {
  verdict.add(level_of(finding), finding["code"].text_or_empty(), finding["text"].text_or_empty());
}

// `list` is "nodes" or "disks".
Verdict findings_about(const api::Value& status, const char* list, uint64_t id) {
  const auto is_it = [id](const api::Value& listed) {
    return static_cast<uint64_t>(listed.integer_or_zero()) == id;
  };
  Verdict verdict;
  for (const api::Value& finding : status["warnings"].elements())
    if (std::ranges::any_of(finding[list].elements(), is_it)) add_finding(verdict, finding);
  int64_t count = 0;
  for (const api::Value& kind : status["figures"]["findings"].elements())
    count += kind["count"].integer_or_zero();
  if (count > std::ssize(status["warnings"].elements()))
    verdict.add(Level::unknown, "setup",
                fmt::format("sp-mgmt lists only some of its {} findings: upgrade it", count));
  return verdict;
}

const api::Value& node_of(const Hardware& hardware, const api::Value& disk) {
  const api::Value& server = hardware.services["servers"][disk["serverId"].text_or_empty()];
  return hardware.nodes[server["nodeId"].text_or_empty()];
}

bool in_maintenance(const Hardware& hardware, const api::Value& node) {
  const int64_t until_s = node["maintenanceUntil"].integer_or_zero();
  return until_s > hardware.status["cluster"]["time"].integer_or_zero();
}

bool serves(const api::Value& disk) { return disk["generationLeft"].integer_or_zero() == -1; }

int64_t percent_of(const api::Value& disk, const char* used, const char* all) {
  const int64_t total = disk[all].integer_or_zero();
  return total == 0 ? 0 : disk[used].integer_or_zero() * 100 / total;
}

int64_t fill_percent(const api::Value& disk) {
  return std::max(percent_of(disk, "entriesAllocated", "entriesCount"),
                  percent_of(disk, "objectsAllocated", "objectsCount"));
}

// Monitors alarm of what is above a threshold, and these begin at theirs.
Figure fill_figure(const char* label, int64_t percent) {
  return {label,
          percent,
          "%",
          std::to_string(fill_percent_warning - 1),
          std::to_string(fill_percent_critical - 1),
          "100"};
}

Figure count_figure(const std::string& name, const api::Value& counts) {
  return {name + "_up", counts["up"].integer_or_zero(), "", "", "", counts["all"].text_or_empty()};
}

}  // namespace

Verdict judge_cluster(const Hardware& hardware) {
  const api::Value& status = hardware.status;
  Verdict verdict;
  for (const api::Value& finding : status["warnings"].elements()) add_finding(verdict, finding);
  // That the quorum is thin is known to whoever has announced the maintenance.
  const auto is_planned = [&hardware](const auto& member) {
    return member.second["status"].text_or_empty() != "down" ||
           in_maintenance(hardware, member.second);
  };
  if (!hardware.nodes.is_null() && std::ranges::all_of(hardware.nodes.members(), is_planned))
    for (Item& item : verdict.items)
      if (item.code == "NODE-DOWN") item.level = Level::ok;
  if (!status["cluster"]["quorum"].boolean_or_false()) {  // all figures are of an earlier time
    if (verdict.level() != Level::call) verdict.add(Level::call, "NO-QUORUM", "no quorum");
    return verdict;
  }
  if (status["cluster"]["activeMgmt"].integer_or_zero() == 0)
    verdict.add(Level::critical, "ManagementInactive", "nothing can be changed: start sp-mgmt");
  verdict.well = fmt::format(
      "cluster {}: {} of {} nodes and {} of {} disks up", status["cluster"]["name"].text_or_empty(),
      status["nodes"]["up"].integer_or_zero(), status["nodes"]["all"].integer_or_zero(),
      status["disks"]["up"].integer_or_zero(), status["disks"]["all"].integer_or_zero());
  for (const char* name : {"nodes", "servers", "disks"})
    verdict.figures.push_back(count_figure(name, status[name]));
  for (const char* state : {"degraded", "waiting"})
    verdict.figures.push_back({std::string("sets_") + state,
                               status["sets"][state].integer_or_zero(), "", "", "",
                               status["sets"]["all"].text_or_empty()});
  verdict.figures.push_back({"used", status["space"]["used"].integer_or_zero(), "B", "", "",
                             status["space"]["capacity"].text_or_empty()});
  verdict.figures.push_back({"volumes", status["volumes"]["all"].integer_or_zero()});
  if (const api::Value& bands = status["bands"]; bands["all"].integer_or_zero() > 0)
    verdict.figures.push_back({"bands_degraded", bands["degraded"].integer_or_zero(), "", "", "",
                               bands["all"].text_or_empty()});
  return verdict;
}

Verdict judge_node(const Hardware& hardware, uint64_t id) {
  const api::Value& node = hardware.nodes[std::to_string(id)];
  const std::string status = node["status"].text_or_empty();
  if (node.is_null() || status == "removed")
    return verdict_of(Level::unknown, "usage",
                      fmt::format("there is no node {}: see 'sp-node list'", id));
  const std::string name = fmt::format("node {} ({})", id, node["name"].text_or_empty());
  const bool planned = in_maintenance(hardware, node);
  Verdict verdict = findings_about(hardware.status, "nodes", id);
  if (status != "up") verdict.unwell = name + " is down";
  int64_t up = 0, all = 0, fullest = 0;
  for (const auto& [disk_id, disk] : hardware.disks.members()) {
    if (node_of(hardware, disk)["id"].integer_or_zero() != static_cast<int64_t>(id)) continue;
    ++all;
    up += serves(disk) ? 1 : 0;
    fullest = std::max(fullest, fill_percent(disk));
  }
  verdict.well = fmt::format("{} is {}{}, {} of {} disks up", name, status,
                             planned ? " and in maintenance" : "", up, all);
  verdict.figures = {{"disks_up", up, "", "", "", std::to_string(all)}};
  if (up > 0) verdict.figures.push_back(fill_figure("fullest", fullest));
  return verdict;
}

Verdict judge_disk(const Hardware& hardware, uint64_t id) {
  const api::Value& disk = hardware.disks[std::to_string(id)];
  if (disk.is_null())
    return verdict_of(Level::unknown, "usage",
                      fmt::format("there is no disk {}: see 'sp-disk list'", id));
  Verdict verdict = findings_about(hardware.status, "disks", id);
  const std::string name =
      fmt::format("disk {} on node {}", id, node_of(hardware, disk)["id"].text_or_empty());
  verdict.figures = {{"up", serves(disk) ? 1 : 0, "", "", "", "1"}};
  if (!serves(disk)) {
    verdict.well = fmt::format("disk {} is down, as planned", id);
    verdict.unwell = name + " is down";
    return verdict;
  }
  verdict.well = fmt::format("{} is up, {} % full", name, fill_percent(disk));
  verdict.figures.push_back(fill_figure("full", fill_percent(disk)));
  verdict.figures.push_back({"latency", disk["latencyUs"].integer_or_zero(), "us"});
  verdict.figures.push_back({"errors", disk["ioErrors"].integer_or_zero(), "c"});
  verdict.figures.push_back({"repaired", disk["blocksRepaired"].integer_or_zero(), "c"});
  return verdict;
}

}  // namespace sp::check
