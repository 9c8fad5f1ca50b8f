// KeyStore: where a node keeps its private keys and its newest TrustList. The node's beacon writes
// them, and all its services read them. The real store is a directory (tools/cli/node_keys.h).
// Thread rule: any thread may call any function. The functions block.
#pragma once
#include <vector>

#include "cluster/wire/trust_list.h"

namespace sp::wire {

// A node keeps earlier keys, so that a peer which has missed a rotation still recognises it.
constexpr size_t own_keys_max = 4;

class KeyStore {
 public:
  virtual ~KeyStore() = default;
  // The seeds of the keys, newest first. Empty if the node has no key yet.
  virtual Result<std::vector<crypto::Key>> load_seeds() const = 0;
  virtual Result<TrustList> load_trust() const = 0;  // TrustList{} if there is none
  // Atomic and durable.
  virtual Status save_seeds(const std::vector<crypto::Key>& seeds) = 0;
  virtual Status save_trust(const TrustList& list) = 0;
};

}  // namespace sp::wire
