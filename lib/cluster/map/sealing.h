// Sealed secrets of hosts (sp-host-secrets(7)): row types like those in map/map.h, and their
// commands. Each secret is sealed to a SecretKey. The private half of that key is sealed to each
// node that needs the secrets, and to the recovery key. wire/sealed_secrets.h has the cryptography.
#pragma once
#include <concepts>
#include <cstdint>
#include <map>
#include <string>
#include <type_traits>
#include <vector>

#include "cluster/map/target.h"

namespace sp::map {

constexpr uint32_t level_of_sealing = 9;

// The only row. It exists once an administrator has required sealed secrets.
struct Sealing {
  uint32_t id = 0;
  std::string key;            // the SecretKey for new secrets
  uint64_t revision = 0;      // rises with each change of a secret or a key
  uint32_t round = 0;         // rises whenever the beacons have to wipe their files again
  std::vector<NodeId> wiped;  // the nodes that have done so in this round, ascending
};

// A key stays while it is Sealing::key, or a secret is sealed to it.
struct SecretKey {
  std::string id;          // crypto::PublicKey::fingerprint()
  std::string public_key;  // crypto::PublicKey::text()
  // The sealed seed in hex digits, by the fingerprint of the key that opens it.
  std::map<std::string, std::string> holders;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Sealing>
void fields(V& v, R& row) {
  v("id", row.id);
  v("secret_key", row.key);
  v("revision", row.revision);
  v("round", row.round);
  v("wiped", row.wiped);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, SecretKey>
void fields(V& v, R& row) {
  v("id", row.id);
  v("public_key", row.public_key);
  v("holders", row.holders);
}

// The next two commands are stale unless `revision` is Sealing::revision, or 0 without that row.

// Adds holders to a known key. An unknown key becomes Sealing::key.
struct PutSecretKey {
  uint64_t revision = 0;
  SecretKey row;
};
// Replaces rows with the same secrets, sealed to Sealing::key.
struct ResealSecrets {
  uint64_t revision = 0;
  std::vector<HostSecret> rows;
};
// By a beacon whose files hold no secret in clear any more. Stale in another round.
struct NoteWiped {
  NodeId node = 0;
  uint32_t round = 0;
};

}  // namespace sp::map
