// SpStatus: one screen of health. Severity: "ok", "warning" (redundancy or spare capacity is
// reduced), "critical" (something does not serve).
#include <fmt/format.h>

#include <algorithm>

#include "api/acknowledged.h"
#include "api/fields.h"
#include "cluster/map/target_rules.h"
#include "mgmt/planning/cures.h"
#include "mgmt/planning/drive_states.h"
#include "mgmt/planning/erasure.h"
#include "mgmt/planning/planned_warnings.h"
#include "mgmt/planning/security_points.h"
#include "mgmt/planning/settings.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/planning/trash_room.h"
#include "mgmt/planning/volume_index.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/safeguard_log.h"
#include "mgmt/requests/token_watch.h"
#include "mgmt/status/audit_warnings.h"
#include "mgmt/status/client_warnings.h"
#include "mgmt/status/disk_warnings.h"
#include "mgmt/status/encryption_warnings.h"
#include "mgmt/status/healing_warnings.h"
#include "mgmt/status/link_warnings.h"
#include "mgmt/status/network_matrix.h"
#include "mgmt/status/node_warnings.h"
#include "mgmt/status/parts.h"
#include "mgmt/status/state_warnings.h"
#include "mgmt/status/target_warnings.h"

namespace sp::mgmt {

std::string service_text(ServiceId id) {
  if (map::is_host(id.node)) return fmt::format("client on host {}", id.node);
  if (const ClientId client = client_of(id.node, id.instance);
      id.kind == ServiceKind::client && protocol_at(client))
    return "target service " + map::target_text(client);
  switch (id.kind) {
    case ServiceKind::beacon: return fmt::format("beacon on node {}", id.node);
    case ServiceKind::server: return fmt::format("server {} on node {}", id.instance, id.node);
    case ServiceKind::client: return fmt::format("client on node {}", id.node);
    case ServiceKind::mgmt: return fmt::format("management on node {}", id.node);
  }
  SP_UNREACHABLE();
}

void put_counts(Json& json, std::string_view name, uint64_t up, uint64_t all) {
  json.key(name).begin_object().put_number("up", up).put_number("all", all).end_object();
}

void find_why_no_quorum(const map::Map& map, const Result<Reports>& reports, Findings& findings) {
  const bool lost = !reports.ok() && reports.error().code() == Code::damaged;
  std::string text = map.index == 0 ? "no cluster map yet, and no quorum" : "no quorum";
  if (!reports.ok()) text += ": " + reports.error().message();
  if (map.index != 0) text += "; what is shown is the last that was known";
  findings.critical(lost ? FindingCode::state_lost : FindingCode::no_quorum, std::move(text));
}

namespace {

constexpr size_t warnings_shown_max = 200;

void put_cluster(Json& json, Context& context, bool quorum) {
  const map::Cluster& cluster = context.map().cluster;
  json.key("cluster")
      .begin_object()
      .put("name", cluster.name)
      .put("id", fmt::format("{:016x}", cluster.id))
      .put_number("index", context.map().index);
  json.put_number("incarnation", cluster.incarnation).put_boolean("quorum", quorum);
  json.put_number("featureLevel", cluster.feature_level);
  if (cluster.outages != 0) json.put_number("outages", cluster.outages);
  const wire::ClusterTime time = context.member().time();
  json.key("time").number(time.now_ms / 1000).key("dueTime").number(time.due_ms / 1000);
  json.put_number("activeMgmt", cluster.active_mgmt ? cluster.active_mgmt->node : 0).end_object();
}

void put_nodes(Json& json, const map::Map& map, const LinkWarnings& links, int64_t now_ms,
               Findings& findings) {
  uint64_t up = 0, voting = 0, voting_up = 0;
  const std::string_view lost = lost_room(map, now_ms);
  find_lost_room(map, now_ms, findings);
  for (const auto& [id, node] : map.nodes) {
    up += node.up;
    voting += node.voting;
    voting_up += node.voting && node.up;
    if (node.up || is_expected_down(map, id, now_ms)) continue;
    const std::vector<std::string> volumes = attached_to(map, id);
    const auto disks =
        disks_where(map, [id = id](const auto& disk) { return disk.server.node == id; });
    const wire::BadLink* const link = links.link_to_leader(id);
    if (link == nullptr && !lost.empty() && node.room == lost) continue;
    const std::string why =
        link == nullptr
            ? ""
            : fmt::format(": its link to the leading node {} is broken, and node {} still hears it",
                          link->from, link->heard_by);
    findings
        .warn(FindingCode::node_down,
              fmt::format("node {} ({}) is down{}{}{}", id, node.name, with_disks(disks), why,
                          volumes.empty() ? "" : "; it has attached " + some_of(volumes)))
        .of_nodes(std::array{id, link == nullptr ? id : link->from})
        .of_disks(disks);
  }
  links.find(map, findings);
  put_counts(json, "nodes", up, map.nodes.size());
  put_counts(json, "voters", voting_up, voting);
  if (voting > 2 && voting_up <= voting / 2 + 1 && voting_up < voting)
    findings.warn(FindingCode::node_down, "the cluster stops if one more voting node fails");
}

void put_services(Json& json, const map::Map& map, const LinkWarnings& links, int64_t now_ms,
                  Findings& findings) {
  uint64_t up[5] = {}, all[5] = {};
  for (const auto& [id, service] : map.services) {
    // A command or import that ran once is nothing that is missing.
    if (id.kind == ServiceKind::client && id.instance > 1 && !service.up) continue;
    if (map::protocol_of(service)) continue;  // put_targets
    ++all[static_cast<size_t>(id.kind)];
    up[static_cast<size_t>(id.kind)] += service.up;
    const auto node = map.nodes.find(id.node);
    if (is_expected_down(map, id.node, now_ms) || links.is_apart(id.node)) continue;
    if (service.up || id.kind == ServiceKind::client || node == map.nodes.end() || !node->second.up)
      continue;
    const auto disks = disks_where(map, [id = id](const auto& disk) { return disk.server == id; });
    findings.warn(FindingCode::service_down, service_text(id) + " is down" + with_disks(disks))
        .of_node(id.node)
        .of_disks(disks);
  }
  put_counts(json, "servers", up[2], all[2]);
  put_counts(json, "clients", up[3], all[3]);
  put_counts(json, "mgmt", up[4], all[4]);
  client_warnings(map, findings);
}

void put_volumes(Json& json, const map::Map& map, const VolumeIndex::Sums& sums) {
  json.key("volumes")
      .begin_object()
      .put_number("all", map.volumes.size() - map.trash.size() - sums.snapshots)
      .put_number("attached", map.attachments.size())
      .put_number("size", sums.volume_bytes)
      .put_number("snapshots", sums.snapshots)
      .end_object();
}

void put_tasks(Json& json, const map::Map& map, const Reports& reports) {
  json.key("tasks").begin_array();
  for (const auto& service : reports) {
    for (const auto& task : service.report.tasks) {
      json.begin_object()
          .put("kind", "recovery")
          .put_number("disk", task.disk)
          .put_number("objectsAll", task.objects_all);
      json.put_number("objectsCompleted", task.objects_completed)
          .put_number("objectsInFlight", task.objects_in_flight);
      json.put_number("bytesMoved", task.bytes_moved).end_object();
    }
  }
  for (const auto& [disk, task] : column_tasks(map, reports)) {
    json.begin_object().put("kind", "columns").put_number("disk", disk);
    json.put_number("columns", task.columns).put_number("objectsAll", task.stripes_all);
    json.put_number("objectsCompleted", task.stripes_made)
        .put_number("bytesMoved", task.bytes_made);
    json.put("waitsFor", task.waits_for).end_object();
  }
  for (const auto& [volume, move] : map.moves)  // more of them: SpVolumesMoving
    json.begin_object()
        .put("kind", "move")
        .put("volume", shown_name(map, map.volumes.at(volume)))
        .end_object();
  json.end_array();
}

void put_cure(Json& json, const api::Cure& cure) {
  using enum api::Cure::Kind;
  json.key("cure").begin_object();
  json.put("kind", cure.kind == repair ? "repair" : cure.kind == loss ? "loss" : "choice");
  json.put("command", cure.command).put("path", cure.path).key("body").raw(cure.json);
  if (cure.kind == loss) json.put("preview", cures::preview_of(cure));
  json.end_object();
}

void put_findings(Json& json, const map::Map& map, const Findings& findings, size_t shown_max) {
  Severity worst = Severity::note;
  json.key("warnings").begin_array();
  size_t shown = 0;
  for (const Severity severity : {Severity::critical, Severity::warning, Severity::note}) {
    for (const Finding& finding : findings.all()) {
      if (finding.severity != severity) continue;
      worst = std::max(worst, severity);
      if (++shown > shown_max) continue;
      json.begin_object().put("severity", severity_text(severity)).put("text", finding.text);
      if (finding.is_urgent) json.put_boolean("urgent", true);
      std::set<NodeId> nodes = finding.nodes;
      for (const DiskId disk : finding.disks)
        if (map.disks.contains(disk)) nodes.insert(map.disks.at(disk).server.node);
      json.put("code", code_text(finding.code)).put_numbers("nodes", nodes);
      json.put_numbers("disks", finding.disks);
      if (finding.cure) put_cure(json, *finding.cure);
      json.end_object();
    }
  }
  json.end_array().put("severity", worst == Severity::note ? "ok" : severity_text(worst));
}

const Reports& known_reports(const Result<Reports>& reports) {
  static const Reports none;
  return reports.ok() ? *reports : none;
}

// All members but the findings, into an open object.
Findings put_parts(Json& json, Context& context, const Result<Reports>& reports) {
  const map::Map& map = context.map();
  const bool quorum =
      context.member().looks_on() ||
      (map.index != 0 && context.host().clock.now() < context.member().lease_until());
  const Reports& known = known_reports(reports);
  Findings findings;
  if (!quorum)
    find_why_no_quorum(map, reports, findings);
  else if (!reports.ok())
    findings.warn(FindingCode::network, "no reports of services: " + reports.error().message());
  if (quorum && !map.cluster.active_mgmt)
    findings.warn(FindingCode::service_down, "no management service is active");
  put_cluster(json, context, quorum);
  const int64_t now_ms = context.time_ms();
  const LinkWarnings links(known);
  put_nodes(json, map, links, now_ms, findings);
  put_rooms(json, map, known);
  put_services(json, map, links, now_ms, findings);
  put_targets(json, map, known, now_ms, findings);
  const VolumeIndex& index = context.index();
  const FullDisks full = put_disks(json, map, index, known, now_ms, findings);
  const DriveStates drives(map, known);
  drives.put_summary(json);
  put_sets(json, map, known, now_ms, findings);
  put_bands(json, map, known, now_ms, findings);
  put_volumes(json, map, index.sums());
  put_tasks(json, map, known);
  put_waiting(json, map, known, full, findings);
  const NetworkMatrix networks(map, known);
  networks.put_summary(json);
  put_system(json, context, findings);
  if (quorum) {
    networks.find(findings);
    EndedMaintenance& ended = context.core().shared<EndedMaintenance>();
    ended.follow(map, now_ms);
    planned_warnings(map, known, ended, now_ms, findings);
    healing_warnings(map, context.core().shared<HealingWatch>(), context.host().clock.now(), now_ms,
                     findings);
    node_warnings(map, known, context.member().time(), findings);
    single_point_warnings(map, findings);
    room_warnings(map, networks, findings);
    split_warnings(map, known, context.core().shared<SplitMisfits>(), findings);
    token_warnings(map, context.time_ms(), findings);
    state_warnings(map, known, findings);
    audit_warnings(map, context.self(), context.core().options.access.audit.get(), now_ms,
                   findings);
    secret_warnings(map, findings);
    encryption_warnings(map, known, findings);
    disk_warnings(map, known, context.time_ms(), findings);
    small_device_warnings(map, known, findings);
    find_early_deletions(map, now_ms, findings);
    find_safeguard_events(map, now_ms, findings);
    find_token_harm(map, now_ms, findings);
    job_warnings(context, findings);
    drives.find(findings);
    if (!is_hardened(map, now_ms))
      findings.note(FindingCode::not_hardened,
                    "the cluster is not hardened: run 'sp-setup --harden'");
  }
  if (const auto& warnings = context.core().options.access.certificate_warnings) {
    for (std::string& text : warnings()) findings.warn(FindingCode::certificate, std::move(text));
  }
  return findings;
}

Reply report_status(Context& context, bool figures) {
  Result<Reports> reports = Reports();
  if (context.member().connected() || context.member().looks_on()) {
    SP_AWAIT_VALUE(reports, context.reports());
  } else {
    reports = Error(Code::unreachable,
                    service_text(context.self()) + " waits for " + context.member().waits_for());
  }
  Json json;
  const Findings findings =
      with_acknowledged(put_parts(json.begin_object(), context, reports),
                        pairs_of(context.map(), acknowledged_bucket), context.time_ms());
  put_findings(json, context.map(), findings, figures ? SIZE_MAX : warnings_shown_max);
  if (figures) {
    put_figures(json, context, known_reports(reports), findings);
    NetworkMatrix(context.map(), known_reports(reports)).put_figures(json);
  }
  co_return json.end_object().take();
}

Reply status_summary(Context& context) { return report_status(context, false); }
Reply status_figures(Context& context) { return report_status(context, true); }

Reply status_acknowledge(Context& context, SpAcknowledge request) {
  SP_AWAIT(const Reports reports, context.reports());
  Json unused, json;
  SP_CO_TRY(const auto made,
            acknowledge(request, put_parts(unused.begin_object(), context, reports),
                        pairs_of(context.map(), acknowledged_bucket), context.time_ms()));
  if (!made.changes.empty()) SP_AWAIT_CHECK(context.put_pairs(acknowledged_bucket, made.changes));
  json.begin_object().put_boolean("ok", true).put_number("generation", context.map().index);
  made.put(json);
  co_return json.end_object().take();
}

}  // namespace

CallRows status_calls() {
  return {{{"GET", "SpStatus", "Report the health of the cluster.", needs(Role::viewer),
            even_without_quorum},
           status_summary},
          {{"GET", "SpFigures", "Like SpStatus, with additional figures for sp-stat(8).",
            needs(Role::viewer), even_without_quorum},
           status_figures},
          status_acknowledge};
}

}  // namespace sp::mgmt
