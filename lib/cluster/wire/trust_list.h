// TrustList: the part of the map that says which peers a service accepts. Each node keeps the
// newest list in a file, because its beacon must connect to others before it has a map. Pure.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "platform/base/result.h"
#include "platform/crypto/keys.h"

namespace sp::wire {

struct TrustedNode {
  std::vector<crypto::PublicKey> keys;  // two during a rotation
  uint32_t roles = map::node_role::all;
  bool is_revoked = false;
  bool operator==(const TrustedNode&) const = default;

  static TrustedNode of(const map::NodeKey& row);
};

struct TrustList {
  ClusterId cluster = 0;  // 0: there is no list
  uint32_t incarnation = 0;
  uint64_t version = 0;
  // The oldest era of the map. A cluster that was created again under the same id has another.
  uint32_t era_number = 0;
  uint64_t era_id = 0;
  bool node_keys_required = false;
  bool api_tls_required = false;
  bool data_encrypted = false;
  bool aes_256 = false;
  std::map<NodeId, TrustedNode> nodes;  // without the hosts that are no nodes
  bool operator==(const TrustList&) const = default;

  static TrustList of(const map::Map& map);
  // False for the old maps that a beacon has while it reads its log.
  bool is_outdated_by(const map::Map& map) const;
  bool has_key(NodeId node, const crypto::Key& signing) const;
  uint32_t roles_of(NodeId node) const;

  // The format of the file `trust` (sp-node-keys(7)).
  std::string text() const;
  static Result<TrustList> parse(std::string_view text);
};

}  // namespace sp::wire
