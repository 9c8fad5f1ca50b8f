// Hosts that are no nodes (map/client_host.h).
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "cluster/map/rooms.h"
#include "consensus/state/apply.h"
#include "consensus/state/system_ties.h"
#include "consensus/state/tenants.h"
#include "platform/base/client_id.h"

namespace sp::state {
namespace {

constexpr size_t host_name_bytes_max = 64, host_text_bytes_max = 64;

Error no_client_host(NodeId host) {
  return {Code::not_found, fmt::format("host {} does not exist; see 'sp-host list'", host)};
}

// What a host says about itself is printed in tables.
std::string printable_host_text(const std::string& given) {
  std::string text = given.substr(0, host_text_bytes_max);
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

// Another member may still have volumes attached to a host that was removed here.
bool is_free_for_host(const Draft& draft, NodeId number) {
  return draft.find<map::ClientHost>(number) == nullptr &&
         !map::visits_others(draft.map(), number) &&
         draft.find<map::Service>(service_of_client(number)) == nullptr &&
         draft.attachments_at(number).empty();
}

Status check_client_host_name(const map::Map& map, const std::string& name) {
  SP_CHECK(check_name("host", name, NameStyle::dotted));
  if (name.size() > host_name_bytes_max || name.find_first_of("#:") != std::string::npos ||
      name.find_first_not_of("0123456789") == std::string::npos)
    return Error(Code::invalid, fmt::format("the name of a host has up to {} letters, digits and "
                                            "_ - . and is not a number",
                                            host_name_bytes_max));
  const auto has_name = [&name](const auto& row) { return row.second.name == name; };
  if (std::ranges::any_of(map.nodes, has_name))
    return Error(Code::exists,
                 fmt::format("'{}' is the name of a node; choose another name", name));
  if (std::ranges::any_of(map.client_hosts, has_name))
    return Error(Code::exists,
                 fmt::format("host '{0}' exists; 'sp-host invite {0}' prints a new ticket", name));
  return {};
}

}  // namespace

Result<NodeId> number_for_host(const Draft& draft, NodeId wanted) {
  if (wanted == 0) {
    for (NodeId number = map::host_number_last; number >= map::host_number_first; --number) {
      if (is_free_for_host(draft, number)) return number;
    }
    return Error(Code::no_space,
                 fmt::format("all {} numbers for hosts are in use; remove a host first",
                             map::client_hosts_max));
  }
  if (!map::is_host(wanted))
    return Error(Code::invalid, fmt::format("the number of a host is {} to {}",
                                            map::host_number_first, map::host_number_last));
  if (!is_free_for_host(draft, wanted))
    return Error(Code::exists, fmt::format("client {} exists; choose another number", wanted));
  return wanted;
}

Status apply_one(Draft& draft, const map::AddHost& command) {
  SP_CHECK(check_client_host_name(draft.map(), command.name));
  SP_TRY(const NodeId number, number_for_host(draft, command.host));
  draft.edit<map::ClientHost>(number) = {.id = number, .name = command.name};
  SP_CHECK(apply_one(draft, map::SetHostRoom{number, command.room}));
  return apply_one(draft, map::InviteNode{number, command.key, std::nullopt, command.until_ms});
}

Status apply_one(Draft& draft, const map::SetHostRoom& command) {
  if (draft.find<map::ClientHost>(command.host) == nullptr) return no_client_host(command.host);
  if (!command.room.empty() && map::nodes_in(draft.map(), command.room) == 0)
    return Error(Code::not_found, fmt::format("no node is in room '{}'; 'sp-node list' shows the "
                                              "rooms",
                                              printable_host_text(command.room)));
  draft.edit<map::ClientHost>(command.host).room = command.room;
  return {};
}

Status apply_one(Draft& draft, const map::RemoveHost& command) {
  const NodeId host = command.host;
  const auto* const row = draft.find<map::ClientHost>(host);
  if (row == nullptr) return no_client_host(host);
  const std::vector<map::Attachment> attached = draft.attachments_at(host);
  if (!attached.empty() && !command.force)
    return Error(Code::refused,
                 fmt::format("host '{}' has {} attached; detach first ('sp-attach --list' shows "
                             "the volumes), or use force",
                             row->name,
                             attached.size() == 1 ? id_text(draft, attached.front().volume)
                                                  : fmt::format("{} volumes", attached.size())));
  if (map::uses_other_members(draft.map(), host) && !command.force)
    return Error(Code::refused,
                 fmt::format("host '{}' may have volumes of other members attached; detach them "
                             "and wait 10 minutes, or use force",
                             row->name));
  map::DropForwards forwards;
  for (const auto& [key, forward] : draft.map().forwards)
    if (forward.client == host) forwards.keys.push_back(key);
  SP_CHECK(apply_one(draft, forwards));
  for (const map::Attachment& attachment : attached)
    draft.erase<map::Attachment>({attachment.volume, host});
  // Another computer may get the number.
  drop_node_of_tenants(draft, host);
  revoke_tokens_of_node(draft, host);
  draft.erase<map::Service>(map::service_of_host(host));
  draft.erase<map::NodeKey>(host);
  draft.erase<map::ClientHost>(host);
  ++draft.edit_cluster().trust_version;
  return {};
}

Status apply_one(Draft& draft, const map::HostUp& command) {
  if (draft.find<map::ClientHost>(command.host) == nullptr) return no_client_host(command.host);
  if (draft.find<map::Node>(command.beacon) == nullptr) return no_node(command.beacon);
  const ServiceId id = map::service_of_host(command.host);
  const auto* const known = draft.find<map::Service>(id);
  if (known == nullptr && draft.map().services.size() >= limits::services_max)
    return Error(Code::no_space, fmt::format("host {}: there are too many services", command.host));
  if (known != nullptr && known->start_id != command.start_id) {
    if (known->up)
      return Error(Code::stale, fmt::format("another process is host {} already", command.host));
    ask_for_devices(draft, command.host);
  }
  draft.edit<map::Service>(id) = {.id = id,
                                  .up = true,
                                  .start_id = command.start_id,
                                  .version = printable_host_text(command.version),
                                  .started_ms = command.started_ms};
  auto& row = draft.edit<map::ClientHost>(command.host);
  row.beacon = command.beacon;
  row.address = printable_host_text(command.address);
  return {};
}

Status apply_one(Draft& draft, const map::HostDown& command) {
  const auto* const row = draft.find<map::ClientHost>(command.host);
  const auto* const service = draft.find<map::Service>(map::service_of_host(command.host));
  if (row != nullptr && service != nullptr && row->beacon == command.beacon &&
      service->start_id == command.start_id)
    draft.edit<map::Service>(service->id).up = false;
  return {};
}

}  // namespace sp::state
