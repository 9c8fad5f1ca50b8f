// Calls about nodes, services and tasks.
#include <algorithm>

#include "cluster/map/target_rules.h"
#include "mgmt/planning/band_state.h"
#include "mgmt/planning/erasure.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/context.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

namespace {

void put_service(Json& json, const map::Service& service, uint32_t number) {
  // Drivers take no node above 63.
  json.put_number("id", number)
      .put_number("nodeId", map::is_host(service.id.node) ? 0 : service.id.node);
  json.put("version", service.version);
  json.put("status", service.up ? "running" : "down");
  if (service.up)
    json.put_number("startTime",
                    static_cast<uint64_t>(std::max<int64_t>(service.started_ms, 0)) / 1000);
  else
    json.key("startTime").null();
}

// "running": all sets and bands serve; "waiting": some wait for disks or services; "down": this
// service sees no quorum.
std::string_view cluster_status(Context& context) {
  const map::Map& map = context.map();
  if (!context.core().has_lease()) return "down";
  for (const auto& [id, set] : map.sets) {
    if (!state_of(map, set, 1).serves) return "waiting";
  }
  for (const auto& [id, band] : map.bands)
    if (state_of(map, band).down) return "waiting";
  return "running";
}

Reply services_list(Context& context) {
  const map::Map& map = context.map();
  const auto group = [&](Json& json, std::string_view name, ServiceKind kind, auto more) {
    json.key(name).begin_object();
    for (const auto& [id, service] : map.services) {
      if (id.kind != kind) continue;
      const uint32_t number = kind == ServiceKind::server   ? server_number(id)
                              : kind == ServiceKind::client ? client_of(id.node, id.instance)
                                                            : id.node;
      json.key(std::to_string(number)).begin_object();
      put_service(json, service, number);
      more(service);
      json.end_object();
    }
    json.end_object();
  };
  Json json;
  json.begin_object().put("clusterStatus", cluster_status(context));
  json.key("bridges").begin_object().end_object().key("iscsiTargets").begin_object();
  for (const auto& [id, service] : map.services) {
    if (map::protocol_of(service) != map::Protocol::iscsi) continue;
    const uint32_t number = controller_id(client_of(id.node, id.instance));
    put_service(json.key(std::to_string(number)).begin_object(), service, number);
    json.end_object();
  }
  json.end_object();
  group(json, "clients", ServiceKind::client, [&](const map::Service& service) {
    if (map::protocol_of(service))
      json.put("target", map::target_text(client_of(service.id.node, service.id.instance)));
  });
  group(json, "mgmt", ServiceKind::mgmt, [&](const map::Service& service) {
    json.put_boolean("active", map.cluster.active_mgmt == service.id);
  });
  const auto filling = column_tasks(map, {});
  group(json, "servers", ServiceKind::server, [&](const map::Service& service) {
    std::set<DiskId> missing, pending;
    for (const auto& [id, disk] : map.disks) {
      if (disk.server == service.id && !disk.up) missing.insert(id);
    }
    for (const auto& [id, set] : map.sets) {
      for (const DiskId disk : set.recovering) {
        const auto row = map.disks.find(disk);
        if (row != map.disks.end() && row->second.server == service.id && row->second.up)
          pending.insert(disk);
      }
    }
    for (const auto& [disk, task] : filling)
      if (map.disks.at(disk).server == service.id) pending.insert(disk);
    json.put_numbers("missingDisks", missing).put_numbers("pendingDisks", pending);
  });
  json.end_object();
  return json.take();
}

Reply network_peers_list(Context& context) {
  Json json;
  json.begin_object();
  for (const auto& [id, node] : context.map().nodes) {
    json.key(std::to_string(id)).begin_object();
    json.put("beaconStatus", node.up ? "NODE_UP" : "NODE_DOWN")
        .put("clusterStatus", node.up ? "CNODE_UP" : "CNODE_DOWN");
    json.put_boolean("joined", node.up).put_boolean("nonVoting", !node.voting);
    json.key("networks")
        .begin_object()
        .end_object()
        .key("rdma")
        .begin_object()
        .end_object()
        .end_object();
  }
  json.end_object();
  return json.take();
}

Reply tasks_list(Context& context) {
  SP_AWAIT(const Reports reports, context.reports());
  Json json;
  json.begin_array();
  for (const auto& service : reports) {
    for (const auto& task : service.report.tasks) {
      json.begin_object().put_number("diskId", task.disk).put_number("transactionId", 0);
      json.put_number("allObjects", task.objects_all)
          .put_number("completedObjects", task.objects_completed);
      json.put_number("dispatchedObjects", task.objects_in_flight).end_object();
    }
  }
  for (const auto& [disk, task] : column_tasks(context.map(), reports)) {
    json.begin_object().put_number("diskId", disk).put_number("transactionId", 0);
    json.put_number("allObjects", task.stripes_all)
        .put_number("completedObjects", task.stripes_made);
    json.put_number("dispatchedObjects", 0).end_object();
  }
  json.end_array();
  co_return json.take();
}

Reply fault_sets_list(Context& context) {
  const map::Map& map = context.map();
  std::map<std::string, std::set<uint32_t>> sets;
  for (const auto& [id, node] : map.nodes) {
    if (!node.fault_set.empty()) sets[node.fault_set];
  }
  for (const auto& [id, service] : map.services) {
    const auto node = map.nodes.find(id.node);
    if (id.kind == ServiceKind::server && node != map.nodes.end() &&
        !node->second.fault_set.empty())
      sets[node->second.fault_set].insert(server_number(id));
  }
  Json json;
  json.begin_object();
  for (const auto& [name, servers] : sets)
    json.key(name).begin_object().put("name", name).put_numbers("servers", servers).end_object();
  json.end_object();
  return json.take();
}

// All of the agreed state, as map::encode makes it: for backups (sp-state(8)).
Reply state_save(Context& context) {
  const map::Map& map = context.map();
  Json json;
  json.begin_object().put_number("index", map.index);
  json.put("state", to_hex(map::encode(map, true))).end_object();
  return json.take();
}

}  // namespace

CallRows cluster_calls() {
  return {
      {{"GET", "ServicesList", "List all services, and report whether the cluster is running.",
        needs(Role::viewer, Scope::platforms)},
       services_list},
      {{"GET", "ServersList", "The same as ServicesList.", needs(Role::viewer)}, services_list},
      {{"GET", "ServersListBlocked",
        "The same as ServicesList, but any management service answers, even without a quorum.",
        needs(Role::viewer), even_without_quorum},
       services_list},
      {{"GET", "NetworkPeersList", "List the nodes.", needs(Role::viewer)}, network_peers_list},
      {{"GET", "TasksList", "List the recoveries in progress.", needs(Role::viewer)}, tasks_list},
      {{"GET", "FaultSetsList", "List the fault sets (failure domains) and their servers.",
        needs(Role::viewer)},
       fault_sets_list},
      {{"GET", "SpStateSave",
        "Return the agreed state (the configuration of the cluster), for sp-state(8).",
        needs(Role::admin)},
       state_save}};
}

}  // namespace sp::mgmt
