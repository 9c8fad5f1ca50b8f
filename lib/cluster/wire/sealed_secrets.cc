#include "cluster/wire/sealed_secrets.h"

#include "cluster/map/host_secrets.h"
#include "cluster/map/node_roles.h"
#include "cluster/wire/key_store.h"

namespace sp::wire {

namespace {

constexpr std::string_view secret_key_purpose = "sp key of host secrets";
constexpr size_t secret_padding_bytes = 32;  // hides the length

// A sealed secret that is copied to another host does not open.
std::string purpose_for_host(const std::string& host) { return "sp secret of host " + host; }

std::optional<std::string> seal_as_hex(const crypto::PublicKey& to, Bytes message,
                                       std::string_view purpose, io::Random& random) {
  crypto::Key fresh{};
  random.fill(fresh);
  const auto sealed = crypto::seal(to.sealing, message, purpose, fresh);
  if (!sealed) return std::nullopt;
  return to_hex(*sealed);
}

std::optional<std::vector<std::byte>> unseal_hex(const crypto::KeyPair& key, std::string_view hex,
                                                 std::string_view purpose) {
  std::vector<std::byte> sealed(hex.size() / 2);
  if (!from_hex(hex, sealed)) return std::nullopt;
  return key.unseal(sealed, purpose);
}

void add_reader(Readers& readers, const std::string& text) {
  if (const auto key = crypto::PublicKey::parse(text)) readers.emplace(key->fingerprint(), *key);
}

}  // namespace

bool needs_secrets(const map::Map& map, NodeId node) {
  const auto row = map.node_keys.find(node);
  if (row != map.node_keys.end() && row->second.is_revoked) return false;
  return (map::roles_of(map, node) & (map::node_role::target | map::node_role::mgmt)) != 0;
}

Readers enrolled_keys(const map::Map& map, NodeId node) {
  Readers readers;
  const auto row = map.node_keys.find(node);
  if (row == map.node_keys.end()) return readers;
  if (row->second.invited_until_ms == 0) add_reader(readers, row->second.key);
  add_reader(readers, row->second.next_key);
  return readers;
}

Readers secret_readers(const map::Map& map) {
  Readers readers;
  for (const auto& [id, node] : map.nodes)
    if (needs_secrets(map, id)) readers.merge(enrolled_keys(map, id));
  add_reader(readers, map.cluster.recovery_key);
  return readers;
}

crypto::KeyPair draw_secret_key(io::Random& random) {
  crypto::Key seed{};
  random.fill(seed);
  return crypto::KeyPair(seed);
}

map::SecretKey share_key(const crypto::KeyPair& key, const Readers& readers, io::Random& random) {
  map::SecretKey row{key.public_key().fingerprint(), key.public_key().text(), {}};
  for (const auto& [fingerprint, reader] : readers)
    if (auto sealed = seal_as_hex(reader, key.seed(), secret_key_purpose, random))
      row.holders.emplace(fingerprint, std::move(*sealed));
  return row;
}

OpenedKeys open_keys(const std::map<std::string, map::SecretKey>& rows,
                     const std::vector<crypto::KeyPair>& own) {
  OpenedKeys opened;
  for (const auto& [id, row] : rows) {
    for (const crypto::KeyPair& key : own) {
      const auto holder = row.holders.find(key.public_key().fingerprint());
      if (holder == row.holders.end()) continue;
      const auto seed = unseal_hex(key, holder->second, secret_key_purpose);
      if (!seed || seed->size() != sizeof(crypto::Key)) continue;
      const crypto::KeyPair found(load<crypto::Key>(*seed));
      if (found.public_key().fingerprint() == id) opened.emplace(id, found);
    }
  }
  return opened;
}

Result<OpenedKeys> open_keys(const map::Map& map, const KeyStore* store) {
  if (store == nullptr || map.secret_keys.empty()) return OpenedKeys();
  SP_TRY(const std::vector<crypto::Key> seeds, store->load_seeds());
  return open_keys(map.secret_keys, std::vector<crypto::KeyPair>(seeds.begin(), seeds.end()));
}

Result<std::string> seal_secret(const map::Map& map, const std::string& host,
                                const std::string& secret, io::Random& random) {
  if (secret.empty()) return secret;
  const auto row = map.secret_keys.find(map::sealing_of(map)->key);
  const auto key = row == map.secret_keys.end() ? std::nullopt
                                                : crypto::PublicKey::parse(row->second.public_key);
  std::string padded = secret;
  padded.resize((secret.size() / secret_padding_bytes + 1) * secret_padding_bytes);
  const auto sealed =
      key ? seal_as_hex(*key, as_bytes(padded), purpose_for_host(host), random) : std::nullopt;
  if (!sealed) return Error(Code::damaged, "the key for the secrets of hosts is not usable");
  return std::string(map::sealed_prefix) + row->first + ":" + *sealed;
}

Result<std::string> open_secret(const OpenedKeys& keys, const std::string& host,
                                const std::string& secret) {
  if (!map::is_sealed(secret)) return secret;
  const auto key = keys.find(map::sealing_key_of(secret));
  if (key == keys.end())
    return Error(Code::refused,
                 "its secret is sealed, and no key of this node opens it; see 'sp-target secrets'");
  const auto padded =
      unseal_hex(key->second, secret.substr(secret.rfind(':') + 1), purpose_for_host(host));
  const std::string_view text = padded ? as_text(*padded) : "";
  if (text.empty() || text.front() == '\0')
    return Error(Code::damaged,
                 "its sealed secret is damaged; set it again with 'sp-target update-host'");
  return std::string(text.substr(0, text.find('\0')));
}

}  // namespace sp::wire
