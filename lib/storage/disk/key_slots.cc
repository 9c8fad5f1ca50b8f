#include "storage/disk/key_slots.h"

#include <fmt/format.h>

#include "storage/disk/superblock.h"

namespace sp::disk {

namespace {

// The public half of a node's secret is stored nowhere, so only that node can fill its slot. The
// slot thereby vouches for the recovery key, which the cluster may take from a disk.
std::string slot_purpose(const Superblock& superblock) {
  return fmt::format("sp disk key 1: {:016x} {:016x} {} {}", superblock.cluster, superblock.uuid,
                     superblock.keys.recovery_serial, superblock.keys.recovery_key.text());
}

std::optional<crypto::Key> open_slot(const KeySlots::Sealed& slot, const std::string& purpose,
                                     const std::vector<crypto::KeyPair>& pairs) {
  for (const crypto::KeyPair& pair : pairs)
    if (const auto key = pair.unseal(slot, purpose)) return load<crypto::Key>(*key);
  return std::nullopt;
}

}  // namespace

crypto::Key draw_key(io::Random& random) {
  crypto::Key key;
  random.fill(key);
  return key;
}

KeySlots::SecretId secret_id(const crypto::KeyPair& secret) {
  return load<KeySlots::SecretId>(crypto::sha256(struct_bytes(secret.public_key())));
}

Status seal_disk_key(Superblock& superblock, const crypto::Key& key, const KeyHolders& holders,
                     io::Random& random) {
  Superblock next = superblock;
  ++next.keys.generation;
  next.keys.recovery_serial = holders.recovery_serial;
  next.keys.recovery_key = holders.recovery_key;
  next.keys.secret_id = secret_id(holders.secret);
  const std::string purpose = slot_purpose(next);
  const auto for_secret =
      crypto::seal(holders.secret.public_key().sealing, key, purpose, draw_key(random));
  const auto for_recovery =
      crypto::seal(holders.recovery_key.sealing, key, purpose, draw_key(random));
  if (!for_secret || !for_recovery) return Error(Code::invalid, "the recovery key is not usable");
  next.keys.for_secret = load<KeySlots::Sealed>(*for_secret);
  next.keys.for_recovery = load<KeySlots::Sealed>(*for_recovery);
  SP_ASSERT(open_slot(next.keys.for_secret, purpose, {holders.secret}) == key);
  superblock = next;
  return {};
}

Result<crypto::Key> unseal_disk_key(const Superblock& superblock, const Keyring& keys) {
  const KeySlots& slots = superblock.keys;
  const std::string purpose = slot_purpose(superblock);
  if (const auto key = open_slot(slots.for_secret, purpose, keys.secrets)) return *key;
  if (const auto key = open_slot(slots.for_recovery, purpose, keys.recovery_keys)) return *key;
  std::string text = fmt::format(
      "disk {} is encrypted and locked. It opens with the disk secret {}, or with the recovery key "
      "{} (--recovery-key)",
      superblock.disk, to_hex(slots.secret_id), slots.recovery_key.fingerprint());
  for (const crypto::KeyPair& given : keys.recovery_keys)
    text += ". The given recovery key is " + given.public_key().fingerprint();
  return Error(Code::not_authorised, text);
}

}  // namespace sp::disk
