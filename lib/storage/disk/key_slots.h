// KeySlots: the key of an encrypted disk as its superblock holds it. The key is sealed twice: for
// the disk secret of a node, and for the recovery key of the cluster. Either one opens the disk.
// The format is in sp-disk-format(5). Pure; plain values.
#pragma once
#include <array>
#include <string>
#include <vector>

#include "platform/base/result.h"
#include "platform/crypto/keys.h"
#include "platform/io/random.h"

namespace sp::disk {

struct Superblock;

struct KeySlots {
  using Sealed = std::array<std::byte, sizeof(crypto::Key) + crypto::seal_overhead_bytes>;
  using SecretId = std::array<std::byte, 8>;

  uint32_t generation = 0;  // grows with each change; 0: the disk is not encrypted
  uint32_t converting = 0;  // 1: a part of the disk may still be in clear (conversion.h)
  uint64_t recovery_serial = 0;
  crypto::PublicKey recovery_key;
  SecretId secret_id{};
  Sealed for_secret{};
  Sealed for_recovery{};

  bool in_use() const { return generation != 0; }
};

// What a process has to open disks with.
// A disk that needs its journal does not open without it, as an encrypted one does not without a
// key.
struct JournalSearch {
  std::vector<std::string> paths{};  // where to look if it is not where the superblock says
  bool does_without = false;         // for reading: take the hard disk as it is
};

struct Keyring {
  std::vector<crypto::KeyPair> secrets;  // of its node, the newest first
  std::vector<crypto::KeyPair> recovery_keys;
  std::string problem;  // why the node's secrets cannot be read now
  JournalSearch journals{};
};

// Who is to be able to open a disk.
struct KeyHolders {
  crypto::KeyPair secret;
  crypto::PublicKey recovery_key;
  uint64_t recovery_serial = 0;
};

crypto::Key draw_key(io::Random& random);
KeySlots::SecretId secret_id(const crypto::KeyPair& secret);

// Gives the superblock the next generation of slots. Code::invalid: the recovery key is unusable.
Status seal_disk_key(Superblock& superblock, const crypto::Key& key, const KeyHolders& holders,
                     io::Random& random);
// Code::not_authorised: the disk is locked. The message names the keys that open it.
Result<crypto::Key> unseal_disk_key(const Superblock& superblock, const Keyring& keys);

}  // namespace sp::disk
