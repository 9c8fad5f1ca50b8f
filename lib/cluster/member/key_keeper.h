// KeyKeeper: creates, enrols and rotates the key of this node or host, and stores the list of
// trust.
//
// A key is durable before it is enrolled, and the node keeps its earlier keys. The next step always
// follows from the node's row in the map and the stored keys, so the process may die at any moment.
// Thread rule: one reactor. The Trust outlives the keeper.
#pragma once
#include <functional>

#include "cluster/map/command.h"
#include "cluster/wire/trust.h"
#include "platform/base/lifetime.h"

namespace sp::member {

class KeyKeeper {
 public:
  using Propose = std::function<void(const map::Command&, Callback<void(Result<uint64_t>)>)>;
  struct Options {
    NodeId self = 0;
    std::shared_ptr<wire::KeyStore> store;  // null: there are no keys
    // Null: the reactor waits for the files.
    std::function<void(std::function<Status()> work, Callback<void(Status)> done)> run_blocking;
  };
  KeyKeeper(io::Host& host, wire::Trust& trust, Options options, Propose propose);

  void start();  // creates the node's first key; call it before the beacon listens
  // `keyless`: as in map::NodeKey. Only the leading beacon ends invitations.
  void tick(const map::Map& map, const std::string& keyless, bool leads);

 private:
  std::vector<crypto::Key> with_new_seed();
  bool must_save(const map::Map& map);
  void keep_own_key(const map::Map& map, const std::string& keyless);
  void end_invitations(const map::Map& map);
  void save(std::function<Status()> work, std::optional<wire::TrustList> list);
  void propose(const map::Command& command);

  io::Host& host_;
  wire::Trust& trust_;
  const Options options_;
  const std::shared_ptr<wire::KeyStore> store_ = options_.store;
  Propose propose_;
  wire::TrustList saved_;
  std::string saved_with_key_;        // of a host
  io::Instant save_at_, propose_at_;  // never while a step is under way
  std::optional<io::Instant> finish_at_;
  Lifetime lifetime_;
};

}  // namespace sp::member
