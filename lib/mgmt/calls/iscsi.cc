// The rows of iSCSI and what its services report, in the shapes that drivers of clouds know.
#include <algorithm>
#include <set>
#include <sstream>

#include "api/calls/targets.h"
#include "cluster/map/network.h"
#include "cluster/map/target_rules.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/requests/context.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

constexpr uint32_t no_controller = 65535;

uint64_t port_in(const std::string& address) {
  const auto port = parse_number(address.substr(address.rfind(':') + 1), UINT16_MAX);
  return port.ok() ? *port : 0;
}

// Their keys count them: clients take none above 4095, and numbers of hosts only rise.
void put_initiators(Json& json, const map::Map& map) {
  std::map<uint32_t, std::vector<const map::Export*>> exports;
  for (const auto& [volume, row] : map.exports)
    for (const uint32_t host : row.hosts) exports[host].push_back(&row);
  uint32_t count = 0;
  json.key("initiators").begin_object();
  for (const auto& [name, host] : map.target_hosts) {
    if (map::protocol_of_host(name) != map::Protocol::iscsi) continue;
    json.key(std::to_string(count++)).begin_object().put("name", name);
    json.put("username", host.user).put("secret", "").key("nets").begin_array();
    std::istringstream words(host.networks);
    for (std::string word; words >> word;) json.text(word);
    json.end_array().key("exports").begin_array();
    for (const map::Export* const row : exports[host.number])
      json.begin_object().put("portalGroup", row->group).put("target", row->name).end_object();
    json.end_array().end_object();
  }
  json.end_object();
}

void put_portal_group(Json& json, const map::Map& map, const std::string& group) {
  json.begin_object().put("name", group).key("networks").begin_array();
  for (const auto& [address, portal] : map.portals) {
    if (portal.group != group || portal.home != 0) continue;
    json.begin_object().put("address", map::ip_of(address));
    json.put_number("prefix", portal.prefix).end_object();
  }
  json.end_array().key("portals").begin_array();
  for (const auto& [address, portal] : map.portals) {
    if (portal.group != group || portal.home == 0) continue;
    json.begin_object().put_number("controller", controller_id(portal.home));
    json.put("ip", map::ip_of(address)).put("port", std::to_string(port_in(address))).end_object();
  }
  json.end_array().end_object();
}

// The iSCSI services that a query asks for: those that are known or expected, of them those named.
std::set<ClientId> controllers_asked(const Context& context, const std::vector<uint16_t>& ids) {
  std::set<ClientId> all;
  for (const auto& [id, service] : context.map().services)
    if (map::protocol_of(service) == map::Protocol::iscsi)
      all.insert(client_of(id.node, id.instance));
  for (const auto& [address, portal] : context.map().portals)
    if (protocol_at(portal.home) == map::Protocol::iscsi) all.insert(portal.home);
  std::erase_if(all, [&](ClientId client) {
    return !ids.empty() && std::ranges::count(ids, controller_id(client)) == 0;
  });
  return all;
}

void put_iscsi_session(Json& json, const map::Map& map, const wire::TargetSession& session) {
  json.put("status", "ok").put("initiator", session.host);
  if (const auto row = map.exports.find(session.volume); row != map.exports.end())
    json.put("target", row->second.name);
  json.put_number("connectionId", session.number);
  json.key("timeCreated").number(session.begun_ms / 1000).key("tasks").begin_object();
  json.put_number("processing", session.open).put_number("aborted", session.aborts);
  for (const char* unknown : {"dataOut", "dataResp", "inFreeList", "queued"})
    json.put_number(unknown, 0);
  json.end_object().key("tcp").begin_object();
  json.put("initiatorIP", map::ip_of(session.peer));
  json.put_number("initiatorPort", port_in(session.peer));
  json.put("portalIP", map::ip_of(session.portal));
  json.put_number("portalPort", port_in(session.portal));
  for (const char* unknown : {"hwPort", "localMSS", "remoteMSS", "remoteWindowSize", "wscale"})
    json.put_number(unknown, 0);
  json.key("stats").begin_object();
  json.put_number("totalBytesIn", session.bytes_written);
  json.put_number("newBytesIn", session.bytes_written);
  json.put_number("totalBytesOut", session.bytes_read);
  json.put_number("newBytesOut", session.bytes_read);
  for (const char* unknown :
       {"dataHoles", "discardedBytes", "discardedPackets", "newPacketsIn", "newPacketsOut",
        "retransmitsAcks", "retransmitsAcks2", "retransmitsTimeout", "retransmittedBytes",
        "retransmittedPackets", "totalPacketsIn", "totalPacketsOut"})
    json.put_number(unknown, 0);
  json.end_object().end_object();
}

// Each portal that it holds is an interface: the kernel has the real ones.
void put_controller(Json& json, const map::Map& map, ClientId client) {
  const bool up = map::target_is_up(map, map::Protocol::iscsi, client);
  json.begin_object().put_number("controllerId", controller_id(client));
  json.put("status", up ? "ok" : "down").key("interfaces").begin_array();
  for (const auto& [address, portal] : map.portals) {
    if (portal.holder != client) continue;
    json.begin_object().put("interfaceName", address).put("resolveInterfaceName", address);
    json.put("MAC", "00:00:00:00:00:00").put_number("port", portal.number).put("state", "up");
    json.end_object();
  }
  json.end_array().end_object();
}

Reply iscsi_config(Context& context) {
  const map::Map& map = context.map();
  Json json;
  json.begin_object().key("iscsi").begin_object().put("baseName", map::base_name(map));
  put_initiators(json, map);
  json.key("portalGroups").begin_object();
  for (const auto& [name, group] : map.target_groups)
    if (group.protocol == map::Protocol::iscsi)
      put_portal_group(json.key(std::to_string(group.number)), map, name);
  json.end_object().key("targets").begin_object();
  for (const auto& [volume, row] : map.exports) {
    if (protocol_of_export(map, row) == map::Protocol::nvmf) continue;
    json.key(std::to_string(volume)).begin_object().put("name", row.name);
    json.put("volume", exported_name(map, volume));
    json.put_number("currentControllerId",
                    row.owner == 0 ? no_controller : controller_id(row.owner));
    json.end_object();
  }
  return json.end_object().end_object().end_object().take();
}

Reply iscsi_sessions(Context& context, IscsiSessionsInfo request) {
  SP_AWAIT(const Reports reports, context.reports());
  const auto asked = controllers_asked(context, request.controller_ids);
  const TargetReports targets(context.map(), reports);
  Json json;
  json.begin_object().key("sessions").begin_array();
  for (const auto& [service, report] : targets.all()) {
    if (!asked.contains(service)) continue;
    for (const wire::TargetSession& session : report->news.target.sessions) {
      json.begin_object().put_number("controllerId", controller_id(service));
      put_iscsi_session(json, context.map(), session);
      json.end_object();
    }
  }
  co_return json.end_array().end_object().take();
}

Reply iscsi_interfaces(Context& context, IscsiInterfacesInfo request) {
  Json json;
  json.begin_object().key("controllers").begin_array();
  for (const ClientId client : controllers_asked(context, request.controller_ids))
    put_controller(json, context.map(), client);
  return json.end_array().end_object().take();
}

}  // namespace

CallRows iscsi_calls() {
  return {{{"GET", "iSCSIConfig",
            "Return the base name, the initiators, the portal groups and the targets.",
            needs(Role::viewer)},
           iscsi_config},
          iscsi_sessions,
          iscsi_interfaces};
}

}  // namespace sp::mgmt
