// Calls about the hosts that are no nodes (sp-host(8)). No private key passes through them.
#include <fmt/format.h>

#include "api/calls/security.h"
#include "cluster/map/departure_rules.h"
#include "mgmt/calls/existing.h"
#include "mgmt/calls/node_key_calls.h"
#include "mgmt/planning/security_points.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/in_use.h"
#include "mgmt/system/peers.h"
#include "platform/crypto/keys.h"

namespace sp::mgmt {

namespace {

// By number or name.
Result<const map::ClientHost*> client_host_named(const map::Map& map, const std::string& given) {
  for (const auto& [id, row] : map.client_hosts)
    if (row.name == given || std::to_string(id) == given) return &row;
  return Error(Code::not_found, fmt::format("host '{}' does not exist; see 'sp-host list'", given));
}

// For changes of its key.
Result<const map::ClientHost*> own_client_host_named(const map::Map& map,
                                                     const std::string& given) {
  SP_TRY(const map::ClientHost* row, client_host_named(map, given));
  if (row->home == 0) return row;
  return Error(Code::refused,
               fmt::format("'{}' is a guest, and uses the key that it has in member '{}'; change "
                           "the key there",
                           given, member_name(map, row->home)));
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
  json.put("room", row.room).end_object();
}

std::map<ClientId, uint64_t> attachments_by_client(const map::Map& map) {
  std::map<ClientId, uint64_t> counts;
  for (const auto& [key, row] : map.attachments) ++counts[row.client];
  return counts;
}

Reply client_hosts_list(Context& context) {
  const map::Map& map = context.map();
  std::map<ClientId, uint64_t> attached = attachments_by_client(map);
  Json json;
  json.begin_array();
  for (const auto& [id, row] : map.client_hosts) put_client_host(json, map, row, attached[id]);
  return json.end_array().take();
}

Reply client_host_describe(Context& context) {
  SP_TRY(const map::ClientHost* row, client_host_named(context.map(), context.argument(0)));
  Json json;
  put_client_host(json, context.map(), *row, attachments_by_client(context.map())[row->id]);
  return json.take();
}

Reply invite_host(Context& context, map::Command command, std::string name, int64_t until_ms) {
  SP_AWAIT_CHECK(context.propose(std::move(command)));
  SP_CO_TRY(const map::ClientHost* row, client_host_named(context.map(), name));
  co_return invitation_json(context.map(), row->id, row->name, until_ms);
}

Reply client_host_add(Context& context, SpHostAdd request) {
  SP_CHECK(check_keys_of_nodes(context.map()));
  const map::AddHost add{request.id, request.name, request.public_key,
                         ticket_end_ms(context, request.valid_s), request.room};
  return invite_host(context, add, add.name, add.until_ms);
}

// Each request has a new temporary key, so the host keeps the one that it has.
Reply existing_client_host(Context& context, SpHostAdd request) {
  const auto found = own_client_host_named(context.map(), request.name);
  if (!found.ok() || (*found)->name != request.name) return nothing_exists;
  Differences differences;
  if (request.id != 0)
    differences.add("id", std::to_string((*found)->id), std::to_string(request.id));
  differences.add_if_given("room", (*found)->room, request.room);
  return differences.verdict(fmt::format("host '{}'", request.name), context.ok());
}

Reply client_host_set_room(Context& context, SpHostSetRoom request, Fields& faults) {
  SP_TRY(const map::ClientHost* row, client_host_named(context.map(), request.host));
  SP_CHECK(faults.finish());
  return context.commit(map::SetHostRoom{row->id, request.room});
}

Reply client_host_invite(Context& context, SpHostInvite request, Fields& faults) {
  SP_TRY(const map::ClientHost* row, own_client_host_named(context.map(), request.host));
  SP_CHECK(faults.finish());
  const map::InviteNode invite{row->id, request.public_key, std::nullopt,
                               ticket_end_ms(context, request.valid_s)};
  return invite_host(context, invite, row->name, invite.until_ms);
}

Reply client_host_rotate_key(Context& context) {
  SP_TRY(const map::ClientHost* row, own_client_host_named(context.map(), context.argument(0)));
  return rotate_key_of(context, row->id);
}

Reply client_host_remove(Context& context, SpHostRemove request, Fields& faults) {
  SP_CO_TRY(const map::ClientHost* row, client_host_named(context.map(), request.host));
  SP_CO_CHECK(faults.finish());
  SP_AWAIT(const uint64_t index,
           shut_out(context, row->id, map::RemoveHost{row->id, request.force}));
  SP_AWAIT_CHECK(context.confirm(index));
  co_return context.ok();
}

}  // namespace

CallRows client_host_calls() {
  return {
      {{"GET", "SpHostsList", "List the hosts that are no nodes.", needs(Role::viewer)},
       client_hosts_list},
      {{"GET", "SpHostDescribe/{host}", "Show one host that is no node.", needs(Role::viewer)},
       client_host_describe},
      Call(client_host_add).or_existing(existing_client_host),
      client_host_set_room,
      client_host_invite,
      {{"POST", "SpHostRotateKey/{host}", "Tell a host to replace its key.", needs(Role::admin)},
       client_host_rotate_key},
      client_host_remove};
}

}  // namespace sp::mgmt
