// The keys and roles of nodes, and the settings that depend on them (map/node_key.h).
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/node_roles.h"
#include "consensus/state/apply.h"
#include "consensus/state/tenants.h"

namespace sp::state {
namespace {

constexpr size_t public_key_digits = 128;
constexpr size_t keyless_bytes_max = 100;

Result<map::NodeKey> key_row(const Draft& draft, NodeId node) {
  if (!draft.map().nodes.contains(node) && !draft.map().client_hosts.contains(node))
    return no_node(node);
  const map::NodeKey* const row = draft.find<map::NodeKey>(node);
  return row != nullptr ? *row
                        : map::NodeKey{.node = node, .roles = map::roles_of(draft.map(), node)};
}

void put_key_row(Draft& draft, const map::NodeKey& row) {
  const map::NodeKey* const before = draft.find<map::NodeKey>(row.node);
  if (before != nullptr && *before == row) return;
  draft.edit<map::NodeKey>(row.node) = row;
  ++draft.edit_cluster().trust_version;
}

// Two nodes with one key could act as each other, and revoking one would not shut it out.
Status check_public_key(const Draft& draft, NodeId node, const std::string& key) {
  if (key.size() != public_key_digits ||
      key.find_first_not_of("0123456789abcdef") != std::string::npos)
    return Error(Code::invalid, "a public key has 128 hex digits in lower case");
  for (const auto& [other, row] : draft.map().node_keys) {
    if (other != node && (row.key == key || row.next_key == key))
      return Error(Code::exists, fmt::format("node {} has this key already", other));
  }
  return {};
}

Status check_node_roles(const Draft& draft, NodeId node, uint32_t roles) {
  if ((roles & ~map::node_role::all) != 0) return Error(Code::invalid, "unknown roles");
  if (map::is_host(node) && roles != 0) return Error(Code::invalid, "a host can have no roles");
  const uint32_t missing = map::roles_in_use(draft.map(), node) & ~roles;
  if (missing == 0) return {};
  return Error(Code::refused,
               fmt::format("node {} uses the role {}. Keep that role, or first remove the node's "
                           "vote, disks, portals or service",
                           node, map::role_names(missing).front()));
}

Status check_all_have_keys(const Draft& draft) {
  for (const auto& [id, node] : draft.map().nodes) {
    SP_TRY(const map::NodeKey row, key_row(draft, id));
    if (row.is_revoked) continue;
    if (row.key.empty() || (row.invited_until_ms != 0 && node.up))
      return Error(Code::refused,
                   fmt::format("node {} has not enrolled a key. Start its beacon and wait until "
                               "'sp-node keys' shows the key, or revoke the node",
                               id));
    if (!row.keyless.empty())
      return Error(Code::refused,
                   fmt::format("{} has no node key. Let it read the directory 'keys' in the node's "
                               "state_dir, and restart it",
                               row.keyless));
  }
  return {};
}

}  // namespace

Status apply_one(Draft& draft, const map::EnrolKey& command) {
  SP_TRY(map::NodeKey row, key_row(draft, command.node));
  SP_CHECK(check_public_key(draft, command.node, command.key));
  if (row.key.empty() && map::is_host(row.node))
    return Error(Code::refused,
                 fmt::format("host {0} needs a ticket: 'sp-host invite {0}'", row.node));
  // The command may have been on its way when the node was revoked, or when its ticket expired.
  if (row.key.empty() && (row.is_revoked || draft.map().cluster.node_keys_required))
    return Error(Code::refused,
                 fmt::format("node {} needs a ticket: 'sp-node invite {}'", row.node, row.node));
  if (row.key.empty()) {
    row.key = command.key;
    row.changed_ms = command.now_ms;
  } else if (command.key != row.key && command.key != row.next_key) {
    if (row.invited_until_ms != 0 && !row.next_key.empty())
      return Error(Code::refused, "another host has used this ticket");
    row.next_key = command.key;
  }
  if (!map::is_host(row.node)) row.keyless = command.keyless.substr(0, keyless_bytes_max);
  std::ranges::replace_if(
      row.keyless, [](char c) { return c < ' ' || c > '~'; }, '?');
  put_key_row(draft, row);
  return {};
}

Status apply_one(Draft& draft, const map::FinishRotation& command) {
  SP_TRY(map::NodeKey row, key_row(draft, command.node));
  if (row.next_key.empty() || row.next_key != command.key)
    return Error(Code::stale, "this key is not the next key of the node");
  row.key = std::exchange(row.next_key, {});
  row.is_revoked = row.is_rotating = false;
  row.invited_until_ms = 0;
  row.changed_ms = command.now_ms;
  put_key_row(draft, row);
  return {};
}

Status apply_one(Draft& draft, const map::EndInvitation& command) {
  SP_TRY(const map::NodeKey row, key_row(draft, command.node));
  if (row.invited_until_ms == 0 || row.key != command.key || !row.next_key.empty())
    return Error(Code::stale, "the ticket was used or replaced");
  put_key_row(draft, {.node = row.node, .roles = row.roles, .is_revoked = row.is_revoked});
  return {};
}

Status apply_one(Draft& draft, const map::RotateKey& command) {
  SP_TRY(map::NodeKey row, key_row(draft, command.node));
  if (row.key.empty())
    return Error(Code::refused,
                 map::is_host(row.node)
                     ? fmt::format("host {0} has no key. Run 'sp-host invite {0}'", row.node)
                     : fmt::format("node {} has no key. See 'sp-node keys'", row.node));
  row.is_rotating = true;
  put_key_row(draft, row);
  return {};
}

Status apply_one(Draft& draft, const map::RevokeKey& command) {
  SP_TRY(const map::NodeKey row, key_row(draft, command.node));
  if (row.is_revoked && row.key.empty()) return {};
  put_key_row(
      draft,
      {.node = row.node, .roles = row.roles, .is_revoked = true, .changed_ms = command.now_ms});
  revoke_tokens_of_node(draft, row.node);
  // Without a quorum and a management service, nobody could invite the node again.
  const auto manages = [&draft](const auto& entry) {
    const auto& [id, service] = entry;
    const map::NodeKey* const key = draft.find<map::NodeKey>(id.node);
    return id.kind == ServiceKind::mgmt && service.up && (key == nullptr || !key->is_revoked);
  };
  if (std::ranges::none_of(draft.map().services, manages))
    return Error(
        Code::refused,
        fmt::format("node {} has the only management service. Start sp-mgmt on another node first",
                    row.node));
  uint32_t voters = 0, left = 0;
  for (const auto& [id, node] : draft.map().nodes) {
    if (!node.voting) continue;
    ++voters;
    if (node.up && !key_row(draft, id)->is_revoked) ++left;
  }
  if (2 * left > voters) return {};
  return Error(Code::refused,
               fmt::format("without node {}, only {} of {} voters are up, which is no quorum. "
                           "Start the other voters, or first remove this node's vote",
                           row.node, left, voters));
}

Status apply_one(Draft& draft, const map::InviteNode& command) {
  SP_TRY(const map::NodeKey row, key_row(draft, command.node));
  SP_CHECK(check_public_key(draft, command.node, command.key));
  if (command.until_ms <= 0) return Error(Code::invalid, "a ticket needs an expiry time");
  if (const auto* const host = draft.find<map::Service>(map::service_of_host(row.node));
      map::is_host(row.node) && host != nullptr && host->up)
    return Error(Code::refused,
                 fmt::format("host {0} is up and needs no ticket. To replace its key, "
                             "run 'sp-host rotate-key {0}'",
                             row.node));
  if (const auto* const node = draft.find<map::Node>(row.node);
      node != nullptr && node->up && !row.is_revoked)
    return Error(Code::refused,
                 fmt::format("node {} is up and needs no ticket. To replace its key, "
                             "run 'sp-node rotate-key {}'",
                             row.node, row.node));
  // A revocation lasts until the ticket is used, so the old host cannot return by the cluster key.
  const uint32_t roles = command.roles.value_or(row.roles);
  SP_CHECK(check_node_roles(draft, row.node, roles));
  put_key_row(draft, {.node = row.node,
                      .key = command.key,
                      .roles = roles,
                      .is_revoked = row.is_revoked,
                      .is_rotating = true,
                      .invited_until_ms = command.until_ms});
  return {};
}

Status apply_one(Draft& draft, const map::SetNodeRoles& command) {
  SP_TRY(map::NodeKey row, key_row(draft, command.node));
  SP_CHECK(check_node_roles(draft, row.node, command.roles));
  row.roles = command.roles;
  put_key_row(draft, row);
  return {};
}

Status apply_one(Draft& draft, const map::SetSecurity& command) {
  const map::Cluster& before = draft.map().cluster;
  if ((command.node_keys_required.value_or(false) && !before.node_keys_required) ||
      (command.api_tls_required.value_or(false) && !before.api_tls_required))
    SP_CHECK(check_all_have_keys(draft));
  map::Cluster& row = draft.edit_cluster();
  row.node_keys_required = command.node_keys_required.value_or(row.node_keys_required);
  row.api_tls_required = command.api_tls_required.value_or(row.api_tls_required);
  row.data_encrypted = command.data_encrypted.value_or(row.data_encrypted);
  row.aes_256 = command.aes_256.value_or(row.aes_256);
  ++row.trust_version;
  return {};
}

}  // namespace sp::state
