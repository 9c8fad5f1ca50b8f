// Sealed secrets of hosts, with the real state and real keys: who can open them, and when.
#include "mgmt/planning/sealing.h"

#include "cluster/map/host_secrets.h"
#include "unit/consensus/state/world.h"

namespace sp::mgmt::test {
namespace {

struct SealingWorld {
  static constexpr int hosts = 40;  // more than one step takes
  io::SeededRandom random{1};
  std::unique_ptr<state::State> state = state::State::open("").value();
  std::map<NodeId, crypto::KeyPair> keys;

  SealingWorld() {
    for (const map::Command& command : state::test::founding()) agree(command);
    agree(map::RaiseFeatureLevel{9});
    for (NodeId node = 1; node <= 3; ++node) enrol(node);
    for (int i = 0; i < hosts; ++i) agree(map::PutTargetHost{name(i), true, "u", "clear-secret"});
    agree(new_secret_key(now(), random));
  }
  static std::string name(int i) { return "iqn.2026-01.org.example:h" + std::to_string(i); }
  const map::Map& now() const { return state->map(); }
  Status apply(const map::Command& command) {
    return state->apply(state->applied_index() + 1, command).status;
  }
  void agree(const map::Command& command) { REQUIRE(apply(command).ok()); }
  void enrol(NodeId node) {
    keys.emplace(node, wire::draw_secret_key(random));
    agree(map::EnrolKey{node, keys.at(node).public_key().text(), "", 1});
  }
  wire::OpenedKeys opened_by(NodeId node) const {
    return wire::open_keys(now().secret_keys, {keys.at(node)});
  }
  int readable_with(const wire::OpenedKeys& opened) const {
    int count = 0;
    for (const auto& [host, row] : now().host_secrets) {
      const auto secret = wire::open_secret(opened, host, row.secret);
      if (secret.ok() && *secret == "clear-secret") ++count;
    }
    return count;
  }
  std::optional<map::Command> step() { return next_sealing_step(now(), 1, opened_by(1), random); }
  void settle() {
    while (const auto command = step()) {
      agree(*command);
      CHECK(readable_with(opened_by(2)) == hosts);
    }
  }
};

TEST_CASE("sealing: a new node gets the secrets, and a revoked node's keys open none") {
  SealingWorld world;
  world.settle();
  CHECK(as_text(world.state->snapshot()).find("clear-secret") == std::string::npos);
  world.enrol(4);
  CHECK(hosts_locked_for(world.now(), 4).size() == world.hosts);
  world.settle();
  const wire::OpenedKeys kept = world.opened_by(4);
  CHECK(world.readable_with(kept) == world.hosts);
  world.agree(map::ServiceUp{{.id = {ServiceKind::mgmt, 1, 1}, .start_id = 1}});
  world.agree(map::RevokeKey{4, 2});
  world.settle();
  CHECK(world.readable_with(kept) == 0);
  CHECK(world.opened_by(4).empty());
  CHECK(world.now().secret_keys.size() == 1);
}

TEST_CASE("sealing: a step does not bring back a secret that was changed meanwhile") {
  SealingWorld world;
  const map::Command step = *world.step();
  map::PutTargetHost change{world.name(0), false, {}, "newer-secret"};
  REQUIRE(seal_host_secrets(change, world.now(), nullptr, world.random).ok());
  CHECK(map::is_sealed(*change.secret));
  world.agree(change);
  CHECK(world.apply(step).error().code() == Code::stale);
}

TEST_CASE("sealing: a secret that is damaged, or is another host's, does not open") {
  SealingWorld world;
  world.settle();
  const std::string sealed = world.now().host_secrets.at(world.name(0)).secret;
  const wire::OpenedKeys opened = world.opened_by(1);
  CHECK_FALSE(wire::open_secret(opened, world.name(1), sealed).ok());
  for (size_t size = map::sealed_prefix.size(); size < sealed.size(); ++size)
    CHECK_FALSE(wire::open_secret(opened, world.name(0), sealed.substr(0, size)).ok());
  map::PutTargetHost copied{world.name(1), false, {}, sealed};
  CHECK_FALSE(seal_host_secrets(copied, world.now(), nullptr, world.random).ok());
}

}  // namespace
}  // namespace sp::mgmt::test
