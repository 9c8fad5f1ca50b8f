// Target groups, their portals, and the hosts that may come there.
#include <algorithm>
#include <sstream>

#include "cluster/map/host_secrets.h"
#include "cluster/map/network.h"
#include "cluster/map/node_addresses.h"
#include "cluster/map/reach.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/sealing.h"
#include "consensus/state/targets.h"
#include "platform/base/text.h"

namespace sp::state {
namespace {

using namespace sp::map;

constexpr size_t group_name_bytes_max = 64, base_name_bytes_max = 160;

std::string in_quotes(std::string_view what, std::string_view name) {
  return std::string(what) + " '" + std::string(name.substr(0, target_name_bytes_max)) + "'";
}

bool is_visible(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7f; });
}

Status check_host_name(const Draft& draft, const std::string& name) {
  const std::string who = in_quotes("host", name), lower = lower_case(name);
  const bool known_form = name.starts_with("nqn.") || lower.starts_with("iqn.") ||
                          lower.starts_with("eui.") || lower.starts_with("naa.");
  if (!known_form || name.size() <= 4 || name.size() > target_name_bytes_max || !is_visible(name))
    return Error(Code::invalid, who + ": give its NQN (nqn.…) or its iSCSI name (iqn.…, eui.…, " +
                                    "naa.…), at most 223 characters without spaces");
  for (const auto& [other, row] : draft.map().target_hosts)
    if (other == name || (protocol_of_host(name) == Protocol::iscsi && lower_case(other) == lower))
      return Error(Code::exists, in_quotes("host", other) + " exists already");
  if (draft.map().target_hosts.size() >= target_hosts_max)
    return Error(Code::no_space, who + ": there are 16384 hosts, which is the most; delete some");
  return {};
}

bool is_of_a_node(const Draft& draft, const std::string& ip, NodeId& node) {
  for (const auto& [id, row] : draft.map().nodes) {
    for (const std::string& text : ips_of(row)) {
      const auto own = Network::parse(text);
      if (!own || own->ip() != ip) continue;
      node = id;
      return true;
    }
  }
  return false;
}

Status check_home(const Draft& draft, const std::string& who, const TargetGroup& group,
                  ClientId home) {
  if (home == 0) return {};
  const NodeId node = service_of_client(home).node;
  if (draft.find<Node>(node) == nullptr) return no_node(node).with(who);
  if (target_number(group.protocol, home) != 0) return {};
  return Error(Code::invalid, who + ": " + target_text(home) + " is no service of " +
                                  std::string(name_of(group.protocol)) + "; a node has 1 to 6");
}

Result<uint8_t> free_portal_number(const Draft& draft, const std::string& group) {
  std::set<uint8_t> used;
  for (const auto& [address, portal] : draft.map().portals)
    if (portal.group == group) used.insert(portal.number);
  for (uint8_t number = 1; number <= portals_per_group_max; ++number)
    if (!used.contains(number)) return number;
  return Error(Code::no_space, in_quotes("target group", group) +
                                   " has 63 portals, which is the most; make another group");
}

Status check_is_up(const Draft& draft, ClientId client, uint64_t start_id) {
  const Service* const service = draft.find<Service>(service_of_client(client));
  if (service == nullptr || !service->up || service->start_id != start_id || !protocol_of(*service))
    return Error(Code::stale, target_text(client) + " is not up with this start");
  return {};
}

}  // namespace

Error no_target_group(const std::string& name) {
  return {Code::not_found,
          in_quotes("target group", name) + " does not exist; 'sp-target groups' lists them"};
}

Error no_target_host(const std::string& name) {
  return {Code::not_found,
          in_quotes("host", name) + " is not known; 'sp-target hosts' lists those that are"};
}

Status check_ip_is_free(const Draft& draft, const std::string& who, const std::string& ip) {
  const auto taken = [&](const std::string& by) {
    return Error(Code::exists, who + ": " + ip + " is the address of " + by +
                                   "; one that floats has to be used by nothing else");
  };
  if (NodeId node = 0; is_of_a_node(draft, ip, node)) return taken("node " + std::to_string(node));
  for (const auto& [address, portal] : draft.map().portals)
    if (ip_of(address) == ip) return taken("portal " + address);
  for (const auto& [volume, share] : draft.map().shares)
    if (share.ip == ip) return taken(in_quotes("share", share.name));
  return {};
}

Result<std::string> changed_networks(const std::string& who, const std::string& networks,
                                     const std::vector<std::string>& add,
                                     const std::vector<std::string>& remove) {
  std::set<std::string> all;
  std::istringstream words(networks);
  for (std::string word; words >> word;) all.insert(word);
  for (const auto* list : {&remove, &add}) {
    for (const std::string& text : *list) {
      const auto network = Network::parse(text);
      if (!network)
        return Error(Code::invalid, who + ": " + in_quotes("network", text) +
                                        " is none; write 10.0.0.0/24, fd00::/64 or one address");
      if (list == &add)
        all.insert(network->text());
      else if (all.erase(network->text()) == 0)
        return Error(Code::not_found, who + " has no network " + network->text());
    }
  }
  if (all.size() > networks_per_host_max)
    return Error(Code::no_space, who + ": 64 networks are the most; name wider ones");
  std::string text;
  for (const std::string& one : all) text += (text.empty() ? "" : " ") + one;
  return text;
}

Status apply_one(Draft& draft, const NameTargets& command) {
  const std::string& base = command.base;
  const bool sound = base.starts_with("iqn.") && base.size() > 4 &&
                     base.size() <= base_name_bytes_max &&
                     base.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-:") == base.npos;
  if (!sound)
    return Error(Code::invalid, in_quotes("base name", base) +
                                    ": write iqn.YYYY-MM.DOMAIN, in at most 160 small letters, "
                                    "digits and . - :");
  if (base == base_name(draft.map())) return {};
  std::vector<VolumeId> unnamed;
  for (const auto& [volume, row] : draft.map().exports) {
    const TargetGroup* const group = draft.find<TargetGroup>(row.group);
    if (group != nullptr && group->protocol == Protocol::iscsi)
      return Error(Code::refused, "hosts know " + in_quotes("target", row.name) +
                                      " by its name; unexport what iSCSI serves first");
    unnamed.push_back(volume);
  }
  draft.edit<TargetNames>(0).base = base;
  for (const VolumeId volume : unnamed)
    draft.edit<Export>(volume).name =
        new_target_name(draft.map(), exported_volume(draft.map(), volume).value_or(Volume()));
  return {};
}

Status apply_one(Draft& draft, const AddTargetGroup& command) {
  SP_CHECK(check_name("target group", command.name, NameStyle::dotted));
  const std::string who = in_quotes("target group", command.name);
  if (command.name.size() > group_name_bytes_max)
    return Error(Code::invalid, who + ": its name is part of an NQN; use at most 64 characters");
  if (command.protocol == Protocol::nfs)
    return Error(Code::invalid, who + ": NFS has no groups; see sp-share(8)");
  if (draft.find<TargetGroup>(command.name) != nullptr)
    return Error(Code::exists, who + " exists already");
  if (draft.map().target_groups.size() >= target_groups_max)
    return Error(Code::no_space, who + ": there are 256 groups, which is the most; delete some");
  const uint32_t number = ++draft.edit<TargetNames>(0).group_last;
  draft.edit<TargetGroup>(command.name) = {command.name, command.protocol, number, 0};
  return {};
}

Status apply_one(Draft& draft, const DeleteTargetGroup& command) {
  if (draft.find<TargetGroup>(command.name) == nullptr) return no_target_group(command.name);
  std::vector<VolumeId> unused;
  for (const auto& [volume, row] : draft.map().exports) {
    if (row.group != command.name) continue;
    if (row.open || !row.hosts.empty())
      return Error(Code::refused,
                   in_quotes("target group", command.name) + " exports " +
                       volume_text(draft, exported_volume(draft.map(), volume).value_or(Volume())) +
                       "; unexport that first");
    unused.push_back(volume);
  }
  for (const VolumeId volume : unused) {
    Export& row = draft.edit<Export>(volume);
    row.group.clear();
    row.number = 0;
  }
  std::vector<std::string> portals;
  for (const auto& [address, portal] : draft.map().portals)
    if (portal.group == command.name) portals.push_back(address);
  for (const std::string& address : portals) draft.erase<Portal>(address);
  draft.erase<TargetGroup>(command.name);
  place_targets(draft);
  return {};
}

Status apply_one(Draft& draft, const AddPortal& command) {
  const TargetGroup* const group = draft.find<TargetGroup>(command.group);
  if (group == nullptr) return no_target_group(command.group);
  const auto network = Network::parse(command.ip);
  if (!network || network->prefix != network->bits() || !network->can_be_a_host() ||
      command.port == 0 || command.prefix > network->bits())
    return Error(Code::invalid, in_quotes("portal", command.ip) +
                                    ": give the IP address of one host, a prefix that fits it, "
                                    "and a port from 1 to 65535");
  const std::string ip = network->ip();
  Portal row{address_text(ip, command.port), command.group, 0, command.prefix, command.home};
  const std::string who = "portal " + row.address;
  if (draft.find<Portal>(row.address) != nullptr)
    return Error(Code::exists, who + " exists already");
  SP_CHECK(check_home(draft, who, *group, command.home));
  NodeId node = 0;
  row.fixed = command.home != 0 && (command.fixed || is_of_a_node(draft, ip, node));
  if (command.fixed && command.home == 0)
    return Error(Code::invalid, who + ": an address of the whole group floats; else name a node");
  if (!row.fixed) SP_CHECK(check_ip_is_free(draft, who, ip));
  const auto floats_here = [&ip](const auto& entry) {
    return !entry.second.fixed && ip_of(entry.first) == ip;
  };
  const auto shared_here = [&ip](const auto& entry) { return entry.second.ip == ip; };
  if (std::ranges::any_of(draft.map().portals, floats_here) ||
      std::ranges::any_of(draft.map().shares, shared_here))
    return Error(Code::exists, who + ": " + ip + " floats for another purpose; choose another");
  if (row.prefix == 0) {
    const Portal* const near = group_address_near(draft.map(), command.group, ip);
    row.prefix = near != nullptr ? near->prefix : network->bits();
  }
  SP_TRY(row.number, free_portal_number(draft, command.group));
  draft.edit<Portal>(row.address) = row;
  place_targets(draft);
  return {};
}

Status apply_one(Draft& draft, const DeletePortal& command) {
  if (draft.find<Portal>(command.address) == nullptr)
    return Error(Code::not_found, in_quotes("portal", command.address) +
                                      " does not exist; 'sp-target portals' lists them");
  draft.erase<Portal>(command.address);
  place_targets(draft);
  return {};
}

Status apply_one(Draft& draft, const PutTargetHost& command) {
  const std::string& name = command.name;
  if (command.create) {
    SP_CHECK(check_host_name(draft, name));
    draft.edit<TargetHost>(name) = {name, ++draft.edit<TargetNames>(0).host_last};
  } else if (draft.find<TargetHost>(name) == nullptr) {
    return no_target_host(name);
  }
  TargetHost& host = draft.edit<TargetHost>(name);
  SP_TRY(host.networks, changed_networks(in_quotes("host", name), host.networks,
                                         command.add_networks, command.remove_networks));
  host.user = command.user.value_or(host.user);
  host.target_user = command.target_user.value_or(host.target_user);
  HostSecret& secrets = draft.edit<HostSecret>(name);
  secrets.name = name;
  secrets.secret = command.secret.value_or(secrets.secret);
  secrets.target_secret = command.target_secret.value_or(secrets.target_secret);
  SP_CHECK(check_stored_secrets(draft, host, secrets));
  if (secrets.secret.empty()) draft.erase<HostSecret>(name);
  if (command.secret || command.target_secret)
    secrets_changed(draft, is_in_clear({name, command.secret.value_or(""),
                                        command.target_secret.value_or("")}));
  return {};
}

Status apply_one(Draft& draft, const DeleteTargetHost& command) {
  const TargetHost* const host = draft.find<TargetHost>(command.name);
  if (host == nullptr) return no_target_host(command.name);
  for (const auto& [volume, row] : draft.map().exports)
    if (std::ranges::binary_search(row.hosts, host->number))
      return Error(Code::refused,
                   in_quotes("host", command.name) + " may use " +
                       volume_text(draft, exported_volume(draft.map(), volume).value_or(Volume())) +
                       "; unexport that from it first");
  draft.erase<TargetHost>(command.name);
  draft.erase<HostSecret>(command.name);
  secrets_changed(draft, false);
  return {};
}

Status apply_one(Draft& draft, const ReturnHome& command) {
  SP_CHECK(check_is_up(draft, command.client, command.start_id));
  return_portals(draft, command.client);
  return {};
}

// A service that hosts reach again takes nothing from others that they reach. Only an owner gets
// its portals back at once, because iSCSI hosts are sent there.
Status apply_one(Draft& draft, const NoteReach& command) {
  SP_CHECK(check_is_up(draft, command.client, command.start_id));
  const auto is_printable = [](char c) { return c >= ' ' && c < 0x7f; };
  if (command.unreachable.size() > unreachable_bytes_max ||
      !std::ranges::all_of(command.unreachable, is_printable))
    return Error(Code::invalid, target_text(command.client) +
                                    ": its list of unreachable addresses is too long, or no text");
  draft.edit<Service>(service_of_client(command.client)).unreachable = command.unreachable;
  place_targets(draft);
  std::set<std::string> groups;
  for (const auto& [volume, row] : draft.map().exports)
    if (row.owner == command.client) groups.insert(row.group);
  for (const std::string& group : groups) return_portals(draft, command.client, group);
  return {};
}

}  // namespace sp::state
