// MemoryKeyStore: the KeyStore of a simulated node. Thread rule: the simulated world's.
#pragma once
#include "cluster/wire/key_store.h"

namespace sp::wire {

class MemoryKeyStore final : public KeyStore {
 public:
  Result<std::vector<crypto::Key>> load_seeds() const override { return seeds; }
  Result<TrustList> load_trust() const override { return list; }
  Status save_seeds(const std::vector<crypto::Key>& given) override {
    if (is_full) return Error(Code::no_space, "the file system is full");
    seeds = given;
    return {};
  }
  Status save_trust(const TrustList& given) override {
    if (is_full) return Error(Code::no_space, "the file system is full");
    SP_TRY(list, TrustList::parse(given.text()));
    return {};
  }

  std::vector<crypto::Key> seeds;
  TrustList list;
  bool is_full = false;
};

}  // namespace sp::wire
