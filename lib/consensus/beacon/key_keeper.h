// KeyKeeper: creates, enrols and rotates the key of this node, and stores the list of trust.
//
// A key is durable before it is enrolled, and the node keeps its earlier keys. The next step always
// follows from the node's row in the map and the stored keys, so a beacon may die at any moment.
// Thread rule: one reactor. The options and the Trust outlive the keeper.
#pragma once
#include <functional>

#include "cluster/map/command.h"
#include "cluster/wire/trust.h"
#include "consensus/beacon/beacon.h"
#include "platform/base/lifetime.h"

namespace sp::beacon {

class KeyKeeper {
 public:
  using Propose = std::function<void(const map::Command&, Callback<void(Result<uint64_t>)>)>;
  KeyKeeper(io::Host& host, wire::Trust& trust, const Options& options, Propose propose);

  void start();  // creates the node's first key; call it before the beacon listens
  // `keyless`: as in map::NodeKey. Only the leading beacon ends invitations.
  void tick(const map::Map& map, const std::string& keyless, bool leads);

 private:
  std::vector<crypto::Key> with_new_seed();
  void keep_own_key(const map::Map& map, const std::string& keyless);
  void end_invitations(const map::Map& map);
  void save(std::function<Status()> work, std::optional<wire::TrustList> list);
  void propose(const map::Command& command);

  io::Host& host_;
  wire::Trust& trust_;
  const Options& options_;
  const std::shared_ptr<wire::KeyStore> store_;
  Propose propose_;
  wire::TrustList saved_;
  io::Instant save_at_, propose_at_;  // never while a step is under way
  std::optional<io::Instant> finish_at_;
  Lifetime lifetime_;
};

}  // namespace sp::beacon
