// What sp-stat asks: SpFigures, which is SpStatus with more numbers, and SpSpaceFigures.
#include "api/fields.h"
#include "cluster/map/owner.h"
#include "cluster/map/target_rules.h"
#include "cluster/meter/names.h"
#include "mgmt/planning/holdings.h"
#include "mgmt/planning/snapshot_source.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/context.h"
#include "mgmt/status/parts.h"

namespace sp::mgmt {

namespace {

void put_finding_counts(Json& json, const Findings& findings) {
  std::map<std::pair<FindingCode, Severity>, uint64_t> counts;
  for (const Finding& finding : findings.all()) ++counts[{finding.code, finding.severity}];
  json.key("findings").begin_array();
  for (const auto& [which, count] : counts) {
    json.begin_object().put("code", code_text(which.first));
    json.put("severity", severity_text(which.second)).put_number("count", count).end_object();
  }
  json.end_array();
}

void put_node_figures(Json& json, const map::Map& map, const Reports& reports, int64_t now_ms) {
  std::map<NodeId, int64_t> ahead_ms;
  std::map<NodeId, std::set<ServiceId>> unreachable;
  for (const member::ServiceReport& service : reports) {
    if (service.service.kind == ServiceKind::beacon)
      ahead_ms[service.service.node] = service.node.clock_ahead_ms;
    for (const ServiceId peer : service.report.unreachable)
      if (const auto row = map.services.find(peer); row != map.services.end() && row->second.up)
        unreachable[service.service.node].insert(peer);
  }
  json.key("nodes").begin_array();
  for (const auto& [id, node] : map.nodes) {
    const auto work = map.maintenance.find(id);
    json.begin_object().put_number("id", id).put("name", node.name).put("faultSet", node.fault_set);
    json.put_boolean("up", node.up).put_boolean("voting", node.voting);
    if (!node.room.empty()) json.put("room", node.room);
    json.put_boolean("maintenance",
                     work != map.maintenance.end() && now_ms < work->second.until_ms);
    if (node.up && ahead_ms.contains(id)) json.key("clockAheadMs").number(ahead_ms[id]);
    json.put_number("linksDown", unreachable[id].size()).end_object();
  }
  json.end_array();
}

// A guest is monitored by its own member.
void put_host_figures(Json& json, const map::Map& map) {
  json.key("hosts").begin_array();
  for (const auto& [id, host] : map.client_hosts) {
    const auto service = map.services.find(map::service_of_host(id));
    if (host.home != 0 || service == map.services.end()) continue;
    json.begin_object().put_number("id", id).put("name", host.name).put("address", host.address);
    json.put("key", map.node_keys.at(id).key).put_boolean("up", service->second.up).end_object();
  }
  json.end_array();
}

void put_service_figures(Json& json, const map::Map& map) {
  json.key("services").begin_array();
  for (const auto& [id, service] : map.services) {
    const meter::ServiceName name = meter::name_of(id, map::protocol_of(service).has_value());
    if (name.kind == "attach" || name.kind == "beacon") continue;
    json.begin_object().put_number("node", id.node).put("name", name.name).put("kind", name.kind);
    json.put_boolean("up", service.up).end_object();
  }
  json.end_array();
}

void put_disk_figures(Json& json, const map::Map& map) {
  json.key("disks").begin_array();
  for (const auto& [id, disk] : map.disks) {
    json.begin_object().put_number("id", id).put_number("node", disk.server.node);
    // One that is out to be tested has a failure too, and may come back by itself.
    const auto care = map.disk_care.find(id);
    const bool tested = care != map.disk_care.end() && care->second.trial == map::Trial::out;
    json.put_boolean("up", map.disk_serves(id));
    json.put_boolean("retired", !disk.failure.empty() && !tested);
    json.key("groups").begin_array();
    for (const auto& [name, group] : map.placement_groups)
      if (group.disks.contains(id)) json.text(name);
    json.end_array().end_object();
  }
  json.end_array();
}

}  // namespace

void put_figures(Json& json, Context& context, const Reports& reports, const Findings& findings) {
  const map::Map& map = context.map();
  json.key("figures").begin_object().put_boolean("active", context.core().active());
  put_finding_counts(json, findings);
  put_node_figures(json, map, reports, context.time_ms());
  put_service_figures(json, map);
  put_disk_figures(json, map);
  std::set<std::pair<VolumeId, uint64_t>> lost;  // each copy names them
  for (const member::ServiceReport& service : reports)
    for (const wire::LostRange& range : service.report.news.lost)
      lost.emplace(range.layer, range.offset);
  json.put_number("lostRanges", lost.size()).put_number("trash", map.trash.size());
  json.put_number("layers", map.layers.size()).put_number("layersMax", limits::layers_max);
  put_host_figures(json, map);
  json.end_object();
}

namespace {

Reply space_figures(Context& context) {
  SP_AWAIT_VALUE(const Usage usage, context.count_usage());
  const map::Map& map = context.map();
  const Holdings holdings(map, usage);
  Json json;
  json.begin_object().put_boolean("whole", usage.missing.empty()).key("volumes").begin_array();
  for (const auto& [id, volume] : map.volumes) {
    if (!is_shown(map, id)) continue;
    json.begin_object().put("id", global_id(map, id));
    json.put("name", shown_name(map, volume)).put("template", volume.template_name);
    if (!volume.tenant.empty())
      json.put("tenant", map::owner_text(map::owner_named(map, volume.tenant)));
    if (map::is_snapshot(map, id)) {
      const map::GlobalId of = billed_volume_of(map, volume);
      json.put("of", global_id(of.cluster, of.serial));
    }
    json.put_number("size", volume.size_bytes);
    if (usage.missing.empty()) json.put_number("stored", holdings.of(id).stored);
    json.key("tags").begin_object();
    for (const auto& [name, value] : volume.tags) json.put(name, value);
    json.end_object().end_object();
  }
  co_return json.end_array().end_object().take();
}

}  // namespace

CallRows figure_calls() {
  return {{{"GET", "SpSpaceFigures",
            "Report the size, the stored bytes and the tags of each volume and snapshot, for "
            "sp-stat(8).",
            needs(Role::viewer)},
           space_figures}};
}

}  // namespace sp::mgmt
