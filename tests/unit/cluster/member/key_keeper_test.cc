#include "cluster/member/key_keeper.h"

#include <doctest/doctest.h>

#include "cluster/wire/key_store.h"
#include "platform/io/sim/world.h"

namespace sp::member {

namespace {

class FullKeyStore final : public wire::KeyStore {
 public:
  Result<std::vector<crypto::Key>> load_seeds() const override { return seeds; }
  Result<wire::TrustList> load_trust() const override { return wire::TrustList{}; }
  Status save_seeds(const std::vector<crypto::Key>& /*seeds*/) override { return full(); }
  Status save_trust(const wire::TrustList& /*list*/) override { return full(); }

  std::vector<crypto::Key> seeds;

 private:
  static Status full() { return Error(Code::no_space, "the disk is full"); }
};

}  // namespace

TEST_CASE("a leader that cannot store its keys still ends tickets that have expired") {
  io::SimWorld world(1);
  io::Host& host = world.add_host("beacon", "10.0.0.1").host();
  const auto store = std::make_shared<FullKeyStore>();
  SUBCASE("it has no key") {}
  SUBCASE("it has a key") { store->seeds.resize(1); }
  map::Map map;
  map.cluster.trust_version = 1;
  map.node_keys[2].node = 2;
  map.node_keys[2].invited_until_ms = host.clock.wall_ms() - 1;

  wire::Trust trust(host, {.node_keys = store}, 1);
  size_t ended = 0;
  KeyKeeper keeper(host, trust, {1, store},
                   [&ended](const map::Command& command, Callback<void(Result<uint64_t>)>) {
                     ended += command.is<map::EndInvitation>() ? 1 : 0;
                   });
  keeper.start();
  keeper.tick(map, "", false);
  CHECK_EQ(ended, 0);
  keeper.tick(map, "", true);
  CHECK_EQ(ended, 1);
}

}  // namespace sp::member
