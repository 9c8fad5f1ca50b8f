// Calls about the hosts that are no nodes (sp-host(8)). No private key passes through them.
#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/wire/trust_list.h"
#include "mgmt/calls.h"
#include "mgmt/calls/nodes.h"
#include "mgmt/in_use.h"
#include "mgmt/system/peers.h"

namespace sp::api {

namespace {

const map::ClientHost* client_host_of(const map::Map& map, const std::string& given) {
  for (const auto& [id, row] : map.client_hosts) {
    if (row.name == given || std::to_string(id) == given) return &row;
  }
  return nullptr;
}

// By number or name; null: the request has failed.
const map::ClientHost* client_host_named(Context& context, const std::string& given) {
  const map::ClientHost* const row = client_host_of(context.map(), given);
  if (row == nullptr)
    context.fail(names::does_not_exist,
                 fmt::format("host '{}' does not exist; see 'sp-host list'", given));
  return row;
}

// For changes of its key.
const map::ClientHost* own_client_host_named(Context& context, const std::string& given) {
  const map::ClientHost* const row = client_host_named(context, given);
  if (row == nullptr || row->home == 0) return row;
  context.fail(names::refused,
               fmt::format("'{}' is a guest, and uses the key that it has in member '{}'; change "
                           "the key there",
                           given, member_name(context.map(), row->home)));
  return nullptr;
}

void put_client_host(Json& json, const map::Map& map, const map::ClientHost& row,
                     uint64_t attached) {
  const auto found = map.services.find(map::service_of_host(row.id));
  const bool has_run = found != map.services.end();
  const bool is_running = is_up(map, row.id);
  const map::NodeKey& key_row = map.node_keys.at(row.id);
  const auto key = crypto::PublicKey::parse(key_row.key);
  json.begin_object().put_number("id", row.id).put("name", row.name);
  json.put("state", !has_run ? "new" : is_running ? "up" : "down").put("address", row.address);
  is_running ? json.put_number("beacon", row.beacon) : json.key("beacon").null();
  json.put_number("attached", attached).put("version", has_run ? found->second.version : "");
  json.put("key", key_state(key_row)).put("fingerprint", key ? key->fingerprint() : "");
  json.put_boolean("usesOtherMembers", map::uses_other_members(map, row.id));
  json.end_object();
}

std::map<ClientId, uint64_t> attachments_by_client(const map::Map& map) {
  std::map<ClientId, uint64_t> counts;
  for (const auto& [key, row] : map.attachments) ++counts[row.client];
  return counts;
}

void client_hosts_list(const ContextPtr& context) {
  const map::Map& map = context->map();
  std::map<ClientId, uint64_t> attached = attachments_by_client(map);
  Json json;
  json.begin_array();
  for (const auto& [id, row] : map.client_hosts) put_client_host(json, map, row, attached[id]);
  context->reply(json.end_array().take());
}

void client_host_describe(const ContextPtr& context) {
  const map::ClientHost* const row = client_host_named(*context, context->argument(0));
  if (row == nullptr) return;
  Json json;
  put_client_host(json, context->map(), *row, attachments_by_client(context->map())[row->id]);
  context->reply(json.take());
}

// The part of a ticket that is not secret.
void reply_host_ticket(const ContextPtr& context, const std::string& name, int64_t until_ms) {
  const map::ClientHost* const row = client_host_named(*context, name);
  if (row == nullptr) return;
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("id", row->id).put("name", row->name);
  json.put_number("validUntil", static_cast<uint64_t>(until_ms / 1000));
  context->reply(json.put("trust", wire::TrustList::of(context->map()).text()).end_object().take());
}

void client_host_add(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("name");
  fields.require("publicKey");
  const auto number = fields.number("id", map::host_number_first, map::host_number_last);
  const map::AddHost add{static_cast<NodeId>(number.value_or(0)), fields.text("name").value_or(""),
                         fields.text("publicKey").value_or(""), ticket_end_ms(*context, fields)};
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  if (const Status keys = check_keys_of_nodes(context->map()); !keys.ok())
    return context->fail(keys.error());
  context->command(add, [context, name = add.name, until_ms = add.until_ms](uint64_t) {
    reply_host_ticket(context, name, until_ms);
  });
}

void client_host_invite(const ContextPtr& context) {
  const map::ClientHost* const row = own_client_host_named(*context, context->argument(0));
  if (row == nullptr) return;
  Fields fields(context->json());
  fields.require("publicKey");
  const map::InviteNode invite{row->id, fields.text("publicKey").value_or(""), std::nullopt,
                               ticket_end_ms(*context, fields)};
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command(invite, [context, name = row->name, until_ms = invite.until_ms](uint64_t) {
    reply_host_ticket(context, name, until_ms);
  });
}

void client_host_rotate_key(const ContextPtr& context) {
  const map::ClientHost* const row = own_client_host_named(*context, context->argument(0));
  if (row == nullptr) return;
  if (const Status status = Fields(context->json()).finish(); !status.ok())
    return context->fail(status.error());
  context->command(map::RotateKey{row->id}, [context, id = row->id](uint64_t) {
    context->reply(fmt::format(R"({{"ok":true,"id":{}}})", id));
  });
}

void client_host_remove(const ContextPtr& context) {
  const map::ClientHost* const row = client_host_named(*context, context->argument(0));
  if (row == nullptr) return;
  Fields fields(context->json());
  const bool force = fields.boolean("force").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command_and_confirm(map::RemoveHost{row->id, force});
}

}  // namespace

Status check_keys_of_nodes(const map::Map& map) {
  if (map.cluster.feature_level < map::level_of_client_hosts) return {};  // the leader refuses
  for (const auto& [id, node] : map.nodes) {
    const auto row = map.node_keys.find(id);
    const bool has_key = row != map.node_keys.end() && !row->second.key.empty();
    if (!node.up || (has_key && row->second.keyless.empty())) continue;
    return Error(Code::refused,
                 fmt::format("a host needs node keys on all nodes, and {} has none; "
                             "see 'sp-node keys'",
                             has_key ? row->second.keyless : fmt::format("node {}", id)));
  }
  return {};
}

CallRows client_host_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpHostsList", client_hosts_list, "List the hosts that are no nodes.",
       needs(Role::viewer)},
      {"GET", "SpHostDescribe/{host}", client_host_describe, "Show one host that is no node.",
       needs(Role::viewer)},
      {"POST", "SpHostAdd", client_host_add, "Add a host that is no node, with a temporary key.",
       needs(Role::admin)},
      {"POST", "SpHostInvite/{host}", client_host_invite,
       "Admit the holder of a temporary key as this host.", needs(Role::admin)},
      {"POST", "SpHostRotateKey/{host}", client_host_rotate_key, "Tell a host to replace its key.",
       needs(Role::admin)},
      {"POST", "SpHostRemove/{host}", client_host_remove, "Remove a host, and shut it out.",
       needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api
