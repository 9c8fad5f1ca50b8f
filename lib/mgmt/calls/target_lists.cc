// Calls that list target groups, portals, hosts, exports and sessions. No answer contains a secret.
#include <algorithm>
#include <sstream>

#include "api/fields.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

void put_addresses(Json& json, const map::Map& map, const std::string& group, bool of_group) {
  json.begin_array();
  for (const auto& [address, portal] : map.portals)
    if (portal.group == group && (portal.home == 0) == of_group) json.text(address);
  json.end_array();
}

void put_session(Json& json, const map::Map& map, ClientId service,
                 const wire::TargetSession& session) {
  const auto portal = map.portals.find(session.portal);
  json.begin_object().put("protocol", map::name_of(*protocol_at(service)));
  json.put("service", service_words(service)).put_number("node", service_of_client(service).node);
  json.put("host", session.host).put("peer", session.peer).put("portal", session.portal);
  json.put("group", portal == map.portals.end() ? "" : portal->second.group);
  json.put("volume",
           map::exported_volume(map, session.volume) ? exported_name(map, session.volume) : "");
  json.put_number("number", session.number).put_number("connections", session.connections);
  json.put_number("open", session.open).key("begun").number(session.begun_ms / 1000);
  json.put_number("reads", session.reads).put_number("writes", session.writes);
  json.put_number("bytesRead", session.bytes_read);
  json.put_number("bytesWritten", session.bytes_written).put_number("aborts", session.aborts);
  json.put_number("refused", session.refused).put("refusedLast", session.refused_last);
  json.end_object();
}

Reply target_groups(Context& context) {
  const map::Map& map = context.map();
  std::map<std::string, uint64_t> exports;
  for (const auto& [volume, row] : map.exports)
    if (holds_export(map, context.caller(), volume)) ++exports[row.group];
  Json json;
  json.begin_array();
  for (const auto& [name, group] : map.target_groups) {
    const bool nvme = group.protocol == map::Protocol::nvmf;
    json.begin_object().put("name", name).put("protocol", map::name_of(group.protocol));
    json.put("subsystem", nvme ? map::subsystem_name(map, name) : "");
    put_addresses(json.key("addresses"), map, name, true);
    put_addresses(json.key("portals"), map, name, false);
    uint64_t up = 0;
    for (const ClientId home : homes_of(map, name))
      up += map::target_is_up(map, group.protocol, home) ? 1 : 0;
    json.put_number("exports", exports[name]).put_number("servicesUp", up).end_object();
  }
  return json.end_array().take();
}

Reply target_portals(Context& context) {
  const map::Map& map = context.map();
  Json json;
  json.begin_array();
  for (const auto& [address, row] : map.portals) {
    json.begin_object().put("address", address).put_number("prefix", row.prefix);
    json.put("group", row.group);
    json.put("protocol", map::name_of(map.target_groups.at(row.group).protocol));
    json.put("home", service_words(row.home));
    json.put_number("homeNode", service_of_client(row.home).node);
    json.put("holder", service_words(row.holder));
    json.put_number("holderNode", service_of_client(row.holder).node);
    if (const std::string last = last_portal_text(map, row); !last.empty())
      json.put("ifDeleted", last);
    json.put_boolean("fixed", row.fixed).end_object();
  }
  return json.end_array().take();
}

Reply target_hosts(Context& context) {
  const map::Map& map = context.map();
  std::map<uint32_t, uint64_t> exports;
  for (const auto& [volume, row] : map.exports)
    for (const uint32_t number : row.hosts)
      if (holds_export(map, context.caller(), volume)) ++exports[number];
  Json json;
  json.begin_array();
  for (const auto& [name, row] : map.target_hosts) {
    if (!sees_target_host(map, context.caller(), row)) continue;
    json.begin_object().put("name", name);
    json.put("protocol", map::name_of(map::protocol_of_host(name))).key("networks").begin_array();
    std::istringstream words(row.networks);
    for (std::string word; words >> word;) json.text(word);
    json.end_array().put("user", row.user).put("targetUser", row.target_user);
    const auto secrets = map.host_secrets.find(name);
    json.put("authentication", secrets == map.host_secrets.end()       ? "none"
                               : secrets->second.target_secret.empty() ? "host"
                                                                       : "both");
    json.put_number("exports", exports[row.number]).end_object();
  }
  return json.end_array().take();
}

Reply target_exports(Context& context) {
  SP_AWAIT(const Reports reports, context.reports());
  const map::Map& map = context.map();
  std::vector<VolumeId> volumes;
  for (const auto& [volume, row] : map.exports)
    if (holds_export(map, context.caller(), volume)) volumes.push_back(volume);
  Json json;
  put_exports(json, map, volumes, TargetReports(map, reports));
  co_return json.take();
}

Reply target_sessions(Context& context) {
  SP_AWAIT(const Reports reports, context.reports());
  const TargetReports targets(context.map(), reports);
  Json json;
  json.begin_array();
  for (const auto& [service, report] : targets.all())
    for (const wire::TargetSession& session : report->news.target.sessions)
      put_session(json, context.map(), service, session);
  co_return json.end_array().take();
}

Reply target_base_name(Context& context) {
  Json json;
  json.begin_object().put("name", map::base_name(context.map()));
  return json.end_object().take();
}

}  // namespace

CallRows target_list_calls() {
  return {
      {{"GET", "SpTargetGroups", "List the target groups.", needs(Role::viewer, Scope::tenants)},
       target_groups},
      {{"GET", "SpTargetPortals",
        "List the portals (the addresses where hosts connect), each with the service that normally "
        "has the address and the service that currently has it.",
        needs(Role::viewer)},
       target_portals},
      {{"GET", "SpTargetHosts", "List the hosts, without their secrets.",
        needs(Role::viewer, Scope::tenants)},
       target_hosts},
      {{"GET", "SpTargetExports",
        "List the exports, each with its owner (the service to which it is assigned) and whether "
        "the owner serves it.",
        needs(Role::viewer, Scope::tenants)},
       target_exports},
      {{"GET", "SpTargetSessions",
        "List the sessions of the connected hosts, for both NVMe/TCP and iSCSI.",
        needs(Role::viewer)},
       target_sessions},
      {{"GET", "SpTargetBaseName",
        "Return the base name, which is the prefix of all iSCSI target names.",
        needs(Role::viewer)},
       target_base_name}};
}

}  // namespace sp::mgmt
