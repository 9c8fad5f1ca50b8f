// The public key and the roles of each node: the list of whom the cluster trusts. There is no
// certificate authority, and no key expires. A row type like those in map/map.h, and its commands.
// Each of these commands raises Cluster::trust_version if it changes anything.
#pragma once
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>

#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_node_keys = 9;

// Bits of NodeKey::roles. Every node may run a beacon and clients.
namespace node_role {
constexpr uint32_t voter = 1, server = 2, mgmt = 4, target = 8;
constexpr uint32_t all = voter | server | mgmt | target;
}  // namespace node_role

// A node without a row has no key and all roles.
struct NodeKey {
  NodeId node = 0;
  std::string key;       // crypto::PublicKey::text(); empty: the node has none
  std::string next_key;  // valid beside `key` during a rotation
  uint32_t roles = node_role::all;
  bool is_revoked = false;       // not even the cluster key admits the node
  bool is_rotating = false;      // the node is to replace `key`
  int64_t invited_until_ms = 0;  // not 0: `key` is the key of a ticket
  int64_t changed_ms = 0;        // when the node got `key`, or was revoked
  std::string keyless;           // a service of the node that proves only the cluster key
  bool operator==(const NodeKey&) const = default;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, NodeKey>
void fields(V& v, R& row) {
  v("node", row.node);
  v("public_key", row.key);
  v("next_public_key", row.next_key);
  v("roles", row.roles);
  v("revoked", row.is_revoked);
  v("rotating", row.is_rotating);
  v("invited_until_ms", row.invited_until_ms);
  v("changed_ms", row.changed_ms);
  v("keyless", row.keyless);
}

// Commands of a beacon

// The newest key of the beacon's own node. It becomes `next_key` if the row has another key.
struct EnrolKey {
  NodeId node = 0;
  std::string key;
  std::string keyless;
  int64_t now_ms = 0;
};
// `next_key` replaces `key`. Stale unless it is the key that is named here.
struct FinishRotation {
  NodeId node = 0;
  std::string key;
  int64_t now_ms = 0;
};
// A ticket has expired. Stale if it was used or replaced.
struct EndInvitation {
  NodeId node = 0;
  std::string key;
};

// Commands of an administrator

struct RotateKey {
  NodeId node = 0;
};
// Refused if the other voters would be no majority.
struct RevokeKey {
  NodeId node = 0;
  int64_t now_ms = 0;
};
// Admits the holder of a ticket as this node. Refused while the node is up.
struct InviteNode {
  NodeId node = 0;
  std::string key;
  std::optional<uint32_t> roles;
  int64_t until_ms = 0;
};
// Refused if the node uses a role that it would lose.
struct SetNodeRoles {
  NodeId node = 0;
  uint32_t roles = 0;
};
// The members of Cluster with these names. A requirement is refused if it would shut a node out.
struct SetSecurity {
  std::optional<bool> node_keys_required;
  std::optional<bool> api_tls_required;
  std::optional<bool> data_encrypted;
  std::optional<bool> aes_256;
};

}  // namespace sp::map
