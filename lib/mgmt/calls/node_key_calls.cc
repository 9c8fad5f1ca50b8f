// Calls about the keys and roles of nodes (sp-node-keys(7)). No private key passes through them.
#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/node_roles.h"
#include "cluster/map/stop_check.h"
#include "cluster/wire/trust_list.h"
#include "mgmt/calls/nodes.h"

namespace sp::api {

namespace {

constexpr uint64_t ticket_s_default = 3600, ticket_s_max = uint64_t{7} * 24 * 3600;
constexpr size_t role_words_max = 16;

std::optional<uint32_t> read_node_roles(Fields& fields) {
  if (!fields.has("roles")) return std::nullopt;
  const auto roles = map::parse_roles(fields.texts("roles", role_words_max));
  if (roles.ok()) return *roles;
  fields.fault(roles.error().message());
  return std::nullopt;
}

void node_keys_list(const ContextPtr& context) {
  const map::Map& map = context->map();
  Json json;
  json.begin_array();
  for (const auto& [id, node] : map.nodes) {
    const auto found = map.node_keys.find(id);
    const map::NodeKey row = found != map.node_keys.end() ? found->second : map::NodeKey();
    const auto key = crypto::PublicKey::parse(row.key);
    json.begin_object().put_number("id", id).put("name", node.name).put("state", key_state(row));
    json.put("roles", fmt::format("{}", fmt::join(map::role_names(row.roles), ",")));
    json.put("fingerprint", key ? key->fingerprint() : "");
    json.put_number("since", static_cast<uint64_t>(row.changed_ms / 1000)).end_object();
  }
  context->reply(json.end_array().take());
}

void node_set_roles(const ContextPtr& context) {
  const map::Node* const node = node_named(*context, context->argument(0));
  if (node == nullptr) return;
  Fields fields(context->json());
  fields.require("roles");
  const auto roles = read_node_roles(fields);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command_and_confirm(map::SetNodeRoles{node->id, roles.value_or(0)});
}

void node_rotate_key(const ContextPtr& context) {
  const map::Node* const node = node_named(*context, context->argument(0));
  if (node == nullptr) return;
  if (const Status status = Fields(context->json()).finish(); !status.ok())
    return context->fail(status.error());
  context->command(map::RotateKey{node->id}, [context, id = node->id](uint64_t) {
    context->reply(fmt::format(R"({{"ok":true,"id":{}}})", id));
  });
}

void node_revoke(const ContextPtr& context) {
  const map::Node* const node = node_named(*context, context->argument(0));
  if (node == nullptr) return;
  Fields fields(context->json());
  const bool force = fields.boolean("force").value_or(false);
  const bool is_dry_run = fields.boolean("dryRun").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const map::StopCheck check = map::check_stop(context->map(), node->id, context->time_ms());
  if (node->up && !force && (!check.may_stop() || check.management_ends))
    return context->fail(names::refused,
                         fmt::format("the cluster depends on node {0}; see 'sp-node "
                                     "check-stop {0}'. With --force, volumes may have to wait",
                                     node->id));
  const auto reply = [context](uint64_t) {
    context->reply(fmt::format(R"({{"ok":true,"nodeKeysRequired":{}}})",
                               context->map().cluster.node_keys_required));
  };
  if (is_dry_run) return reply(0);
  context->command(map::RevokeKey{node->id, context->time_ms()}, reply);
}

void node_invite(const ContextPtr& context) {
  const map::Node* const node = node_named(*context, context->argument(0));
  if (node == nullptr) return;
  Fields fields(context->json());
  fields.require("publicKey");
  const map::InviteNode invite{node->id, fields.text("publicKey").value_or(""),
                               read_node_roles(fields), ticket_end_ms(*context, fields)};
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command(invite, [context, id = invite.node, until_ms = invite.until_ms](uint64_t) {
    Json json;
    json.begin_object().put_boolean("ok", true).put_number("id", id);
    json.put_number("validUntil", static_cast<uint64_t>(until_ms / 1000));
    context->reply(
        json.put("trust", wire::TrustList::of(context->map()).text()).end_object().take());
  });
}

}  // namespace

std::string_view key_state(const map::NodeKey& row) {
  if (row.invited_until_ms != 0) return "invited";
  if (row.is_revoked) return "revoked";
  if (row.key.empty()) return "none";
  return row.is_rotating || !row.next_key.empty() ? "rotating" : "enrolled";
}

int64_t ticket_end_ms(Context& context, Fields& fields) {
  const uint64_t valid_s =
      fields.number("validSeconds", 1, ticket_s_max).value_or(ticket_s_default);
  return context.time_ms() + static_cast<int64_t>(valid_s) * 1000;
}

CallRows node_key_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpNodeKeys", node_keys_list, "List the key and the roles of each node.",
       needs(Role::viewer)},
      {"POST", "SpNodeSetRoles/{node}", node_set_roles,
       "Set which kinds of service a node may run.", needs(Role::admin)},
      {"POST", "SpNodeRotateKey/{node}", node_rotate_key, "Tell a node to replace its key.",
       needs(Role::admin)},
      {"POST", "SpNodeRevoke/{node}", node_revoke, "Shut a node out of the cluster.",
       needs(Role::admin)},
      {"POST", "SpNodeInvite/{node}", node_invite,
       "Admit the holder of a temporary key as this node.", needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api
