// Calls about the keys and roles of nodes (sp-node-keys(7)). No private key passes through them.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/security.h"
#include "cluster/map/node_roles.h"
#include "cluster/map/stop_check.h"
#include "cluster/wire/trust_list.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/calls/node_key_calls.h"
#include "mgmt/planning/computer_tokens.h"

namespace sp::mgmt {

namespace {

uint32_t read_node_roles(const std::vector<std::string>& words, Fields& faults) {
  const auto roles = map::parse_roles(words);
  if (!roles.ok()) faults.fault(roles.error().message());
  return roles.ok() ? *roles : 0;
}

Reply node_keys_list(Context& context) {
  const map::Map& map = context.map();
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
  return json.end_array().take();
}

Reply node_set_roles(Context& context, SpNodeSetRoles request, Fields& faults) {
  SP_TRY(const map::Node* node, node_named(context.map(), request.node));
  const uint32_t roles = read_node_roles(request.roles, faults);
  SP_CHECK(faults.finish());
  return context.commit_and_confirm(map::SetNodeRoles{node->id, roles});
}

Reply node_rotate_key(Context& context) {
  SP_TRY(const map::Node* node, node_named(context.map(), context.argument(0)));
  return rotate_key_of(context, node->id);
}

Reply node_revoke(Context& context, SpNodeRevoke request, Fields& faults) {
  SP_CO_TRY(const map::Node* node, node_named(context.map(), request.node));
  SP_CO_CHECK(faults.finish());
  const map::StopCheck check = map::check_stop(context.map(), node->id, context.time_ms());
  if (node->up && !request.force && (!check.may_stop() || check.management_ends))
    co_return Error(Code::refused,
                    fmt::format("the cluster depends on node {0}; see 'sp-node "
                                "check-stop {0}'. With --force, volumes may have to wait",
                                node->id));
  SP_AWAIT_CHECK(shut_out(context, node->id, map::RevokeKey{node->id, context.time_ms()}));
  co_return encode(NodeRevoked{context.map().cluster.node_keys_required});
}

Reply node_invite(Context& context, SpNodeInvite request, Fields& faults) {
  SP_CO_TRY(const map::Node* node, node_named(context.map(), request.node));
  map::InviteNode invite{node->id, request.public_key, std::nullopt,
                         ticket_end_ms(context, request.valid_s)};
  if (request.roles) invite.roles = read_node_roles(*request.roles, faults);
  SP_CO_CHECK(faults.finish());
  SP_AWAIT_CHECK(context.propose(invite));
  co_return invitation_json(context.map(), invite.node, "", invite.until_ms);
}

}  // namespace

std::string_view key_state(const map::NodeKey& row) {
  if (row.invited_until_ms != 0) return "invited";
  if (row.is_revoked) return "revoked";
  if (row.key.empty()) return "none";
  return row.is_rotating || !row.next_key.empty() ? "rotating" : "enrolled";
}

int64_t ticket_end_ms(const Context& context, std::optional<int64_t> valid_s) {
  return context.time_ms() + valid_s.value_or(ticket_s_default) * 1000;
}

std::string invitation_json(const map::Map& map, NodeId id, std::string name, int64_t until_ms) {
  return encode(Invitation{id, std::move(name), until_ms / 1000, wire::TrustList::of(map).text()});
}

Reply rotate_key_of(Context& context, NodeId id) {
  SP_CO_CHECK(check_no_members(context));
  SP_AWAIT_CHECK(context.propose(map::RotateKey{id}));
  co_return fmt::format(R"({{"ok":true,"id":{}}})", id);
}

// The cluster keeps its last token of the role admin. sp-security(8) shows any token that is left.
Task<Result<uint64_t>> shut_out(Context& context, NodeId computer, map::Command command) {
  SP_AWAIT(const uint64_t index, context.propose(std::move(command)));
  std::vector<std::pair<uint32_t, std::string>> tokens;
  for (const map::Token* const row : tokens_left_behind(context.map(), computer))
    tokens.emplace_back(row->id, row->name);
  std::ranges::sort(tokens, {}, [own = context.caller().token_id](const auto& token) {
    return std::pair(token.first == own, token.first);
  });
  for (const auto& token : tokens) {
    const map::RevokeToken revoke{token.first, context.time_ms(), false};
    SP_AWAIT(const Context::Proposed revoked, context.try_propose(revoke));
    context.note(revoked.refusal ? fmt::format("token {} is still valid: {}", token.second,
                                               revoked.refusal->message())
                                 : fmt::format("token {} is revoked", token.second));
  }
  co_return index;
}

CallRows node_key_calls() {
  return {
      {{"GET", "SpNodeKeys", "List the key and the roles of each node.", needs(Role::viewer)},
       node_keys_list},
      node_set_roles,
      {{"POST", "SpNodeRotateKey/{node}", "Tell a node to replace its key.", needs(Role::admin)},
       node_rotate_key},
      node_revoke,
      node_invite};
}

}  // namespace sp::mgmt
