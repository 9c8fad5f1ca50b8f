#include "mgmt/planning/target_views.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "api/findings.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "cluster/map/target_uuid.h"
#include "mgmt/planning/export_spread.h"
#include "mgmt/planning/forms.h"
#include "platform/base/text.h"

namespace sp::mgmt {

namespace {

// By map::Reservation::type.
constexpr std::string_view reservation_names[] = {"none",
                                                  "write-exclusive",
                                                  "exclusive-access",
                                                  "write-exclusive-registrants",
                                                  "exclusive-access-registrants",
                                                  "write-exclusive-all",
                                                  "exclusive-access-all"};

std::string uuid_text(const std::array<uint8_t, 16>& uuid) {
  std::string text;
  for (size_t i = 0; i < uuid.size(); ++i)
    text += fmt::format("{}{:02x}", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", uuid[i]);
  return text;
}

// Where hosts connect. iSCSI: at the group's addresses, which send them on. NVMe: at every node.
std::vector<std::string> addresses_for_hosts(const map::Map& map, const map::TargetGroup& group) {
  std::vector<std::string> of_group, of_nodes;
  for (const auto& [address, portal] : map.portals)
    if (portal.group == group.name) (portal.home == 0 ? of_group : of_nodes).push_back(address);
  return group.protocol == map::Protocol::iscsi && !of_group.empty() ? of_group : of_nodes;
}

void put_reservation(Json& json, const map::Map& map, VolumeId volume) {
  const auto row = map.reservations.find(volume);
  const bool any = row != map.reservations.end();
  const size_t type = any ? row->second.type : 0;
  json.put("reservation", type < std::size(reservation_names) ? reservation_names[type] : "other");
  json.put_number("registrants", any ? row->second.registrants.size() : 0);
}

}  // namespace

TargetReports::TargetReports(const map::Map& map,
                             const std::vector<member::ServiceReport>& reports) {
  for (const member::ServiceReport& one : reports) {
    const auto row = map.services.find(one.service);
    if (row != map.services.end() && row->second.up && map::protocol_of(row->second))
      all_[client_of(one.service.node, one.service.instance)] = &one.report;
  }
}

bool TargetReports::serves(ClientId service, VolumeId volume) const {
  const auto report = all_.find(service);
  return report != all_.end() &&
         std::ranges::count(report->second->news.target.serving, volume) > 0;
}

std::optional<map::Protocol> protocol_at(ClientId client) {
  for (const auto protocol : {map::Protocol::nvmf, map::Protocol::iscsi, map::Protocol::nfs})
    if (map::target_number(protocol, client) != 0) return protocol;
  return std::nullopt;
}

std::string service_words(ClientId client) {
  const auto protocol = protocol_at(client);
  if (!protocol) return "";
  return fmt::format("{}.{}", service_of_client(client).node,
                     map::target_number(*protocol, client));
}

uint32_t controller_id(ClientId client) {
  return client_of(service_of_client(client).node,
                   map::target_number(map::Protocol::iscsi, client));
}

std::optional<map::Protocol> protocol_of_export(const map::Map& map, const map::Export& row) {
  const auto group = map.target_groups.find(row.group);
  return group == map.target_groups.end() ? std::nullopt : std::optional(group->second.protocol);
}

const map::TargetHost* find_host(const map::Map& map, const std::string& name) {
  if (const auto row = map.target_hosts.find(name); row != map.target_hosts.end())
    return &row->second;
  if (map::protocol_of_host(name) != map::Protocol::iscsi) return nullptr;
  const std::string lower = lower_case(name);
  for (const auto& [other, row] : map.target_hosts)
    if (map::protocol_of_host(other) == map::Protocol::iscsi && lower_case(other) == lower)
      return &row;
  return nullptr;
}

std::vector<ClientId> homes_of(const map::Map& map, const std::string& group) {
  std::set<ClientId> homes;
  for (const auto& [address, portal] : map.portals)
    if (portal.group == group && portal.home != 0) homes.insert(portal.home);
  return {homes.begin(), homes.end()};
}

std::string last_portal_text(const map::Map& map, const map::Portal& portal) {
  const auto serves_too = [&portal](const auto& other) {
    return other.second.group == portal.group && other.second.home != 0 &&
           other.first != portal.address;
  };
  if (portal.home == 0 || std::ranges::any_of(map.portals, serves_too)) return "";
  std::vector<std::string> volumes;
  for (const auto& [volume, row] : map.exports)
    if (row.group == portal.group && (row.open || !row.hosts.empty()))
      volumes.push_back(exported_name(map, volume));
  if (volumes.empty()) return "";
  return fmt::format(
      "without this portal, nobody serves {} of target group {}, and hosts wait until a node gets "
      "a portal",
      some_of(volumes), portal.group);
}

std::string exported_name(const map::Map& map, VolumeId key) {
  return shown_name(map, map::exported_volume(map, key).value_or(map::Volume{.id = key}));
}

std::string member_of_export(const map::Map& map, VolumeId key) {
  const auto row = map.remote_exports.find(key);
  if (row == map.remote_exports.end() || row->second.serial != 0) return "";
  return member_name(map, row->second.at);
}

std::string exported_text(const map::Map& map, VolumeId volume) {
  if (const auto mark = map.export_marks.find(volume);
      mark != map.export_marks.end() && mark->second.exporter != map.cluster.id)
    return fmt::format("exported or shared by member '{}'",
                       member_name(map, mark->second.exporter));
  const VolumeId key = map::export_key(map, volume);
  if (const auto share = map.shares.find(key); share != map.shares.end())
    return fmt::format("served over NFS as share '{}'", share->second.name);
  const auto row = map.exports.find(key);
  if (row == map.exports.end()) return "";
  if (row->second.group.empty()) return fmt::format("exported as target '{}'", row->second.name);
  return fmt::format("exported by target group '{}'", row->second.group);
}

void put_exports(Json& json, const map::Map& map, const std::vector<VolumeId>& volumes,
                 const TargetReports& reports) {
  std::map<uint32_t, std::string_view> host_names;
  for (const auto& [name, host] : map.target_hosts) host_names[host.number] = name;
  std::map<std::string, std::vector<std::string>> addresses;
  for (const auto& [name, group] : map.target_groups)
    addresses[name] = addresses_for_hosts(map, group);
  json.begin_array();
  for (const VolumeId volume : volumes) {
    const auto found = map.exports.find(volume);
    if (found == map.exports.end()) continue;
    const map::Export& row = found->second;
    const auto protocol = protocol_of_export(map, row);
    const bool nvme = protocol == map::Protocol::nvmf;
    json.begin_object().put("volume", exported_name(map, volume));
    if (const std::string member = member_of_export(map, volume); !member.empty())
      json.put("member", member);
    json.put("globalId", global_id(map, volume)).put("group", row.group);
    json.put("protocol", protocol ? map::name_of(*protocol) : "");
    json.put("name", nvme ? map::subsystem_name(map, row.group) : row.name);
    json.put_number("number", nvme ? row.number : 0);
    const map::GlobalId born = map::born_of(map, volume);
    json.put("uuid", uuid_text(map::target_uuid(born.cluster, born.serial)));
    json.key("hosts").begin_array();
    for (const uint32_t number : row.hosts) json.text(host_names[number]);
    json.end_array().put_boolean("allHosts", row.open).put_boolean("readOnly", row.read_only);
    json.put_number("physicalBlock", row.physical_block_bytes);
    json.put("owner", service_words(row.owner));
    json.put_number("node", service_of_client(row.owner).node);
    json.put_boolean("serving", reports.serves(row.owner, volume));
    json.key("addresses").begin_array();
    for (const std::string& address : addresses[row.group]) json.text(address);
    json.end_array();
    put_reservation(json, map, volume);
    if (const ClientId pin = pinned_service(map, row); pin != 0)
      json.put("pinnedTo", service_words(pin));
    json.end_object();
  }
  json.end_array();
}

}  // namespace sp::mgmt
