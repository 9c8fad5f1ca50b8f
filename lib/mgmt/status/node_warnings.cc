#include "mgmt/status/node_warnings.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <set>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/shape.h"
#include "cluster/wire/handshake.h"
#include "mgmt/planning/cures.h"
#include "mgmt/planning/stop_text.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

constexpr int64_t clock_difference_ms_worth_saying = 1000;

void add_clocks(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                const wire::ClusterTime& time, Findings& findings) {
  const auto has_dates = [&map] {
    return !map.trash.empty() ||
           std::any_of(map.lineages.begin(), map.lineages.end(),
                       [](const auto& row) { return row.second.delete_at_s > 0; });
  };
  for (const auto& report : reports) {
    const int64_t ahead_ms = report.node.clock_ahead_ms;
    const auto node = map.nodes.find(report.service.node);
    if (std::abs(ahead_ms) > clock_difference_ms_worth_saying && node != map.nodes.end())
      findings
          .warn(FindingCode::clock_wrong,
                fmt::format("the clock of node {} ({}) is {} {} the cluster's time: set it, "
                            "and keep it right by NTP",
                            node->first, node->second.name,
                            format_duration(std::chrono::milliseconds(std::abs(ahead_ms))),
                            ahead_ms > 0 ? "ahead of" : "behind"))
          .of_node(node->first);
    if (report.node.dates_wait_ms != 0 && has_dates())
      findings.warn(
          FindingCode::clock_wrong,
          fmt::format(
              "the clocks of most nodes have leapt: snapshots stay beyond their time to live "
              "for {} more, or until the clocks are back",
              format_duration(std::chrono::milliseconds(report.node.dates_wait_ms))));
  }
  if (time.now_ms < 0)
    findings.warn(
        FindingCode::clock_wrong,
        "the clocks of most nodes are behind the last time that the cluster knew: until they are "
        "set no snapshot gets a time to live");
}

void add_doubles(const std::vector<member::ServiceReport>& reports, Findings& findings) {
  std::set<std::pair<ServiceId, std::string>> said;  // every node may see the same
  for (const auto& report : reports) {
    for (const wire::Double& one : report.node.doubles) {
      const std::string host = one.refused.substr(0, one.refused.rfind(':'));
      if (!said.emplace(one.service, host).second) continue;
      const bool node = one.service.kind == ServiceKind::beacon;
      findings
          .warn(
              FindingCode::node_twice,
              fmt::format(
                  "{} {} at {} and at {}: the second one is refused; was its host "
                  "copied? Give it {} of its own, or stop it",
                  node ? fmt::format("node {}", one.service.node) : wire::service_text(one.service),
                  node ? "answers" : "runs", one.taken, one.refused,
                  map::is_host(one.service.node) ? "a ticket ('sp-host add')" : "a node number"))
          .of_node(one.service.node);
    }
  }
}

// PLACEMENT says the same. The agreed state has only the text of that warning.
bool is_placed_crowded(const map::AllocationGroup& group) {
  return group.warning.find("copies of one object share") != std::string::npos;
}

void add_crowded_sets(const map::Map& map, Findings& findings) {
  std::vector<std::string> where(limits::disks_max);  // the fault set of each disk
  for (const auto& [id, disk] : map.disks) where[id] = map::fault_set_of(map, id);
  // A copy that moves within its node is on two disks for a while, beside all other copies.
  const auto sharing = [&where](const std::vector<DiskId>& disks, size_t copies) {
    std::set<DiskId> shared;
    size_t apart = 0;
    for (auto at = disks.begin(); at != disks.end(); ++at) {
      const auto other =
          std::find_if(disks.begin(), at, [&](DiskId disk) { return where[disk] == where[*at]; });
      if (other == at)
        ++apart;
      else
        shared.insert({*other, *at});
    }
    return apart >= copies ? std::set<DiskId>() : shared;
  };
  struct Crowd {
    uint64_t sets = 0;
    std::set<DiskId> disks;
  } moving, staying;
  for (const auto& [id, set] : map.sets) {
    const auto group = map.groups.find(id.group);
    if (group == map.groups.end()) continue;
    std::set<DiskId> disks = sharing(set.acting, group->second.copies);
    if (disks.empty() || is_placed_crowded(group->second)) continue;
    const bool stays = !sharing(map::final_target(map, set), group->second.copies).empty();
    Crowd& crowd = stays ? staying : moving;
    ++crowd.sets;
    crowd.disks.merge(disks);
  }
  const auto say = [&findings](const Crowd& crowd, const char* outlook) {
    if (crowd.sets == 0) return;
    findings
        .warn(FindingCode::copies_crowded,
              fmt::format("{} disk sets have two copies in one node or fault set, on disks {}: one "
                          "failure may stop them{}",
                          crowd.sets, some_numbers(crowd.disks), outlook))
        .of_disks(crowd.disks);
  };
  say(moving, " until the copies have moved");
  say(staying,
      ". No disk of another node or fault set can take a copy: move the drive back, or add such a "
      "disk to the placement group");
}

bool has_several_drives(const map::Map& map, const map::Template& row) {
  const auto group = map.placement_groups.find(row.place_all);
  if (group == map.placement_groups.end()) return false;
  std::set<std::string> drives;
  for (const DiskId disk : group->second.disks) drives.insert(map::fault_set_of(map, disk));
  return drives.size() > 1;
}

// Writes with one copy are as safe as its disk. Of two copies that is a choice, as else every stop
// of a server holds up writes; of more it is what was left of an emergency. With one or two
// servers, SINGLE-POINT tells of that choice.
void add_lowered_templates(const map::Map& map, Findings& findings) {
  const int servers = std::popcount(map::nodes_with_disks(map));
  for (const auto& [id, group] : map.groups) {
    const auto row = map.templates.find(group.template_name);
    const bool is_known = row != map.templates.end();
    if (group.copies == 1 && (servers > 1 || (is_known && has_several_drives(map, row->second))))
      findings.warn(FindingCode::min_copies,
                    fmt::format("template {} keeps one copy, so the loss of one node or disk stops "
                                "its volumes",
                                group.template_name));
    if (is_known && row->second.min_copies_next > group.min_copies) {
      findings.note(FindingCode::min_copies,
                    fmt::format("template {} needs {} for a write, and {} once all its {} copies "
                                "are complete in different fault sets",
                                group.template_name,
                                group.min_copies == 1 ? "one copy"
                                                      : fmt::format("{} copies", group.min_copies),
                                row->second.min_copies_next, group.copies));
      continue;
    }
    if (group.min_copies > 1 || group.copies < 2) continue;
    const std::string text = fmt::format("template {} takes writes with one copy left, of {}",
                                         group.template_name, group.copies);
    if (group.copies > 2)
      findings.warn(FindingCode::min_copies, text)
          .advise(": when all copies are back, run ", cures::need_copies(group.template_name, 2));
    else if (servers > 2)
      findings.note(FindingCode::min_copies, text);
  }
}

void add_epoll_servers(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                       Findings& findings) {
  std::map<std::string, std::vector<std::string>> servers_by_reason;
  std::map<std::string, std::set<NodeId>> nodes_by_reason;
  for (const member::ServiceReport& one : reports) {
    const std::string& why = one.report.news.reactor.why_epoll;
    const auto row = map.services.find(one.service);
    if (why.empty() || row == map.services.end() || !row->second.up) continue;
    nodes_by_reason[why].insert(one.service.node);
    servers_by_reason[why].push_back(
        fmt::format("server {} on node {}", one.service.instance, one.service.node));
  }
  for (const auto& [why, servers] : servers_by_reason)
    findings
        .note(FindingCode::no_io_uring,
              fmt::format("{} {} epoll, which is slower: {}", some_of(servers),
                          servers.size() == 1 ? "uses" : "use", why))
        .of_nodes(nodes_by_reason[why]);
}

void add_stuck_nodes(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                     Findings& findings) {
  for (const member::ServiceReport& one : reports) {
    const auto node = map.nodes.find(one.service.node);
    if (!one.node.is_stuck || node == map.nodes.end()) continue;
    findings
        .warn(FindingCode::node_stuck,
              fmt::format("node {} ({}) answers, but does not store the agreed state{}: check "
                          "the disk of its state directory",
                          node->first, node->second.name,
                          node->second.up ? "" : ", and was taken out"))
        .of_node(node->first);
  }
}

void add_full_state_dirs(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                         Findings& findings) {
  constexpr uint64_t enough_bytes = uint64_t{1} << 30;  // four snapshots of the largest state
  for (const member::ServiceReport& one : reports) {
    const auto [free, total] = one.node.state_dir;
    const auto node = map.nodes.find(one.service.node);
    if (free >= std::min(total / 10, enough_bytes) || node == map.nodes.end()) continue;
    findings
        .warn(FindingCode::state_dir_full,
              fmt::format("the state directory of node {} ({}) has {} of free space: without "
                          "space, its audit log loses records and its beacon stops",
                          node->first, node->second.name, format_size(free)))
        .of_node(node->first);
  }
}

void add_start_problems(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                        Findings& findings) {
  for (const auto& [id, node] : map.nodes)
    if (const std::string text = start_problem_text(reports, node); !text.empty())
      findings.warn(FindingCode::cannot_start, text).of_node(id);
}

}  // namespace

void node_warnings(const map::Map& map, const std::vector<member::ServiceReport>& reports,
                   const wire::ClusterTime& time, Findings& findings) {
  add_clocks(map, reports, time, findings);
  add_doubles(reports, findings);
  add_stuck_nodes(map, reports, findings);
  add_full_state_dirs(map, reports, findings);
  add_start_problems(map, reports, findings);
  add_crowded_sets(map, findings);
  add_lowered_templates(map, findings);
  add_epoll_servers(map, reports, findings);
}

}  // namespace sp::mgmt
