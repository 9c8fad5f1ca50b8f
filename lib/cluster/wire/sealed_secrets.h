// Seals and opens the secrets of hosts, and the keys that they are sealed to (map/sealing.h).
// sp-host-secrets(7) has the format. Thread rule: plain functions without state.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "platform/base/result.h"
#include "platform/crypto/keys.h"
#include "platform/io/random.h"

namespace sp::wire {

class KeyStore;

using OpenedKeys = std::map<std::string, crypto::KeyPair>;  // by SecretKey::id
using Readers = std::map<std::string, crypto::PublicKey>;   // by fingerprint

// Whether the node has the role target or mgmt, and is not revoked.
bool needs_secrets(const map::Map& map, NodeId node);
// The keys that the node has enrolled. The key of a ticket is not among them.
Readers enrolled_keys(const map::Map& map, NodeId node);
// The keys of all nodes that need the secrets, and the recovery key.
Readers secret_readers(const map::Map& map);

crypto::KeyPair draw_secret_key(io::Random& random);
// The row of `key`, with these readers as its holders.
map::SecretKey share_key(const crypto::KeyPair& key, const Readers& readers, io::Random& random);
// Those of the rows that one of the `own` keys opens.
OpenedKeys open_keys(const std::map<std::string, map::SecretKey>& rows,
                     const std::vector<crypto::KeyPair>& own);
// The same with the keys of this node. `store` may be null. It reads a small file.
Result<OpenedKeys> open_keys(const map::Map& map, const KeyStore* store);

// Seals to Sealing::key, which the map must have. An empty secret stays empty.
Result<std::string> seal_secret(const map::Map& map, const std::string& host,
                                const std::string& secret, io::Random& random);
// A secret that is not sealed is returned as it is. A sealed one never opens as empty.
// Code::refused: none of the keys is the right one. Code::damaged.
Result<std::string> open_secret(const OpenedKeys& keys, const std::string& host,
                                const std::string& secret);

}  // namespace sp::wire
