// The keys of a simulated cluster's encrypted disks. All nodes have the same disk secret, so that
// faults can move disks between them. Checks and rescues use the recovery key. Plain values.
#pragma once
#include "storage/disk/key_slots.h"

namespace sp::sim {

inline const disk::Keyring& keys_of_nodes() {
  static const disk::Keyring keys{{crypto::KeyPair(crypto::Key{std::byte{1}})}, {}, {}};
  return keys;
}

inline const disk::Keyring& keys_of_rescue() {
  static const disk::Keyring keys{{}, {crypto::KeyPair(crypto::Key{std::byte{2}})}, {}};
  return keys;
}

}  // namespace sp::sim
