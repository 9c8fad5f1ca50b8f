// POST iSCSIConfig: a list of commands. All are read before the first one is made.
//
// Workers of a cloud read the configuration and then ask for what is missing, side by side. So to
// make what is there already, just as it is asked for, succeeds; and a target that a host may use
// is not deleted. They take objectDoesNotExist, and invalidParam of deleteTarget, for "somebody
// else was faster".
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/targets.h"
#include "cluster/map/network.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls/target_steps.h"
#include "mgmt/planning/sealing.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

constexpr map::Protocol by_iscsi = map::Protocol::iscsi;

// The members of all commands; each has some of them.
struct IscsiWords {
  std::string name, username, secret, initiator, group, volume, net, ip;
  uint16_t port = 0, controller = 0;
};

Error no_such(std::string_view what, const std::string& name) {
  return {Code::not_found,
          fmt::format("{} '{}' does not exist", what, name.substr(0, map::target_name_bytes_max))};
}

Status check_portal_group(const map::Map& map, const std::string& name) {
  const auto row = map.target_groups.find(name);
  if (row != map.target_groups.end() && row->second.protocol == by_iscsi) return {};
  return no_such("portal group", name);
}

Result<const map::TargetHost*> initiator_named(const map::Map& map, const std::string& name) {
  const map::TargetHost* const host = find_host(map, name);
  if (host != nullptr && map::protocol_of_host(name) == by_iscsi) return host;
  return no_such("initiator", name);
}

Result<const map::Export*> target_of_volume(Context& context, const std::string& name) {
  SP_TRY(const VolumeId key, export_key_named(context, name));
  const auto row = context.map().exports.find(key);
  if (row != context.map().exports.end() &&
      protocol_of_export(context.map(), row->second) != map::Protocol::nvmf)
    return &row->second;
  return no_such("a target of volume", name);
}

Decision set_base_name(Context&, const IscsiWords& words) {
  return decided(map::NameTargets{words.name});
}

Decision create_portal_group(Context& context, const IscsiWords& words) {
  if (check_portal_group(context.map(), words.name).ok()) return is_so_already();
  return decided(map::AddTargetGroup{words.name, by_iscsi});
}

Decision delete_portal_group(Context& context, const IscsiWords& words) {
  SP_CHECK(check_portal_group(context.map(), words.name));
  return decided(map::DeleteTargetGroup{words.name});
}

Result<PortalWords> portal_with_port(const std::string& text, uint16_t port) {
  SP_TRY(PortalWords portal, parse_portal(text));
  if (port != 0) portal.port = port;
  if (portal.port == 0) portal.port = default_port(by_iscsi);
  return portal;
}

Decision add_iscsi_portal(const map::Map& map, const IscsiWords& words, const std::string& text,
                          ClientId home) {
  SP_CHECK(check_portal_group(map, words.group));
  SP_TRY(const PortalWords portal, portal_with_port(text, words.port));
  const auto row = map.portals.find(map::address_text(portal.ip, portal.port));
  if (row != map.portals.end() && row->second.group == words.group && row->second.home == home &&
      (portal.prefix == 0 || portal.prefix == row->second.prefix))
    return is_so_already();
  return decided(map::AddPortal{words.group, portal.ip, portal.port, portal.prefix, home});
}

Decision add_group_network(Context& context, const IscsiWords& words) {
  return add_iscsi_portal(context.map(), words, words.net, 0);
}

Decision create_portal(Context& context, const IscsiWords& words) {
  const ServiceId id = service_of_client(words.controller);
  if (id.node == 0 || id.instance > map::targets_per_node_max(by_iscsi))
    return Error(Code::invalid, "controller must be NODE + 64 * (K - 1), with K from 1 to 6");
  return add_iscsi_portal(context.map(), words, words.ip,
                          map::target_client(by_iscsi, id.node, id.instance));
}

Decision delete_portal(Context& context, const IscsiWords& words) {
  SP_TRY(const PortalWords portal, portal_with_port(words.ip, words.port));
  const std::string address = map::address_text(portal.ip, portal.port);
  const auto row = context.map().portals.find(address);
  if (row == context.map().portals.end() ||
      !check_portal_group(context.map(), row->second.group).ok())
    return no_such("portal", address);
  return decided(map::DeletePortal{address});
}

Decision create_initiator(Context& context, const IscsiWords& words) {
  const map::Map& map = context.map();
  if (map::protocol_of_host(words.name) != by_iscsi)
    return Error(Code::invalid, "name must be an iSCSI name, and this is one of NVMe");
  if (const map::TargetHost* const host = find_host(map, words.name)) {
    const wire::KeyStore* const keys = context.core().options.access.node_keys.get();
    if (host->user == words.username && has_secret(map, keys, host->name, words.secret))
      return is_so_already();
  }
  return decided(map::PutTargetHost{words.name, true, words.username, words.secret});
}

Decision delete_initiator(Context& context, const IscsiWords& words) {
  SP_TRY(const map::TargetHost* host, initiator_named(context.map(), words.name));
  return decided(map::DeleteTargetHost{host->name});
}

Decision add_initiator_network(Context& context, const IscsiWords& words) {
  SP_TRY(const map::TargetHost* host, initiator_named(context.map(), words.initiator));
  return decided(
      map::PutTargetHost{.name = host->name, .create = false, .add_networks = {words.net}});
}

Decision create_target(Context& context, const IscsiWords& words) {
  if (target_of_volume(context, words.volume).ok()) return is_so_already();
  SP_TRY(const map::Volume* volume, volume_or_snapshot(context, words.volume));
  if (map::is_exported(context.map(), volume->id))
    return Error(Code::refused, fmt::format("'{}' is {}, and one protocol serves it", words.volume,
                                            exported_text(context.map(), volume->id)));
  return decided(map::PutExport{volume->id});
}

Decision delete_target(Context& context, const IscsiWords& words) {
  SP_TRY(const map::Export* row, target_of_volume(context, words.volume));
  if (row->open || !row->hosts.empty())
    return Error(Code::invalid,
                 fmt::format("target '{}' is still exported; delete its exports first", row->name));
  return decided(map::DeleteExport{row->volume});
}

Decision create_export(Context& context, const IscsiWords& words) {
  SP_CHECK(check_portal_group(context.map(), words.group));
  SP_TRY(const map::TargetHost* host, initiator_named(context.map(), words.initiator));
  SP_TRY(const map::Export* row, target_of_volume(context, words.volume));
  return decided(map::PutExport{row->volume, words.group, {host->name}});
}

Decision delete_export(Context& context, const IscsiWords& words) {
  SP_TRY(const map::TargetHost* host, initiator_named(context.map(), words.initiator));
  SP_TRY(const map::Export* row, target_of_volume(context, words.volume));
  if (row->group != words.group) return no_such("an export in portal group", words.group);
  return decided(map::PutExport{.volume = row->volume, .remove_hosts = {host->name}});
}

struct IscsiCommand {
  std::string_view name;
  std::array<std::string_view, 4> members;
  Decision (*decide)(Context&, const IscsiWords&);
};

constexpr IscsiCommand iscsi_commands[] = {
    {"setBaseName", {"name"}, set_base_name},
    {"createPortalGroup", {"name"}, create_portal_group},
    {"deletePortalGroup", {"name"}, delete_portal_group},
    {"portalGroupAddNetwork", {"portalGroup", "net"}, add_group_network},
    {"createPortal", {"portalGroup", "controller", "ip", "port"}, create_portal},
    {"deletePortal", {"ip", "port"}, delete_portal},
    {"createInitiator", {"name", "username", "secret"}, create_initiator},
    {"deleteInitiator", {"name"}, delete_initiator},
    {"initiatorAddNetwork", {"initiator", "net"}, add_initiator_network},
    {"createTarget", {"volumeName"}, create_target},
    {"deleteTarget", {"volumeName"}, delete_target},
    {"export", {"initiator", "portalGroup", "volumeName"}, create_export},
    {"exportDelete", {"initiator", "portalGroup", "volumeName"}, delete_export},
};

Result<IscsiWords> read_iscsi_words(const IscsiCommand& command, const Value& object) {
  Fields fields(object);
  const auto has = [&](std::string_view key) {
    return std::ranges::count(command.members, key) > 0;
  };
  const auto text = [&](std::string_view key) {
    return has(key) ? fields.text(key).value_or("") : "";
  };
  const auto number = [&](std::string_view key, uint64_t max) {
    return static_cast<uint16_t>(has(key) ? fields.number(key, 1, max).value_or(0) : 0);
  };
  for (const std::string_view key : command.members)
    if (!key.empty() && key != "port" && key != "username" && key != "secret") fields.require(key);
  IscsiWords words{text("name"),
                   text("username"),
                   text("secret"),
                   text("initiator"),
                   text("portalGroup"),
                   text("volumeName"),
                   text("net"),
                   text("ip"),
                   number("port", UINT16_MAX),
                   number("controller", iscsi_controller_id_max)};
  SP_CHECK(fields.finish());
  return words;
}

// Clients send all the commands that an element does not have as null.
Status read_iscsi_command(Context& context, const Value& element, TargetChange& change) {
  const std::string place = fmt::format("command {}", change.steps.size());
  Fields fields(element);
  std::vector<const IscsiCommand*> given;
  for (const IscsiCommand& command : iscsi_commands)
    if (fields.has(command.name)) given.push_back(&command);
  if (given.size() != 1) fields.fault("an element of the list has exactly one command");
  if (Status status = fields.finish(); !status.ok()) return std::move(status).error().with(place);
  const IscsiCommand& command = *given.front();
  const std::string what = fmt::format("{} ({})", place, command.name);
  auto words = read_iscsi_words(command, element[command.name]);
  if (!words.ok()) return std::move(words).error().with(what);
  if (command.decide == create_export || command.decide == delete_target)
    if (const auto key = export_key_named(context, words->volume); key.ok())
      change.volumes.push_back(*key);
  change.steps.push_back(
      {[&command, words = *words](Context& turn) { return command.decide(turn, words); }, what});
  return {};
}

Reply iscsi_config_change(Context& context, IscsiConfigChange request) {
  TargetChange change;
  for (const Value& element : request.commands.received.elements())
    SP_CHECK(read_iscsi_command(context, element, change));
  return commit_target_change(context, std::move(change));
}

}  // namespace

CallRows iscsi_change_calls() { return {iscsi_config_change}; }

}  // namespace sp::mgmt
