// A connection over several paths, under the faults of networks. All times are simulated.
#include "cluster/wire/path.h"
#include "cluster/wire/path_messages.h"
#include "unit/cluster/wire/paths_rig.h"

namespace sp::wire::test {
namespace {

constexpr int64_t move_ms_max = 25;

TEST_CASE(
    "paths: a dead network costs a few milliseconds, whoever asks and whichever direction fails") {
  for (const auto& fault :
       {PathRig::dead, {.is_mute = true}, {.is_deaf = true}, {.has_small_mtu = true}}) {
    for (const bool near_asks : {true, false}) {
      PathRig rig(2);
      rig.connect();
      REQUIRE_EQ(rig.network_in_use(), 0);
      rig.set(0, fault);
      CHECK_LE(rig.exchange(near_asks ? rig.near : rig.far), move_ms_max);
      CHECK_EQ(rig.work(3s), 0);
      CHECK_EQ(rig.moves(), 1);
      rig.set(0, {});
      CHECK_EQ(rig.work(8s), 0);
      CHECK_EQ(rig.network_in_use(), 0);
    }
  }
}

TEST_CASE("paths: a single request and its reply are two sends, and an idle connection is silent") {
  PathRig rig(2);
  rig.connect();
  const auto sends = [&rig] {
    return rig.world.events_by_kind()[static_cast<size_t>(io::SimEvent::send)];
  };
  const uint64_t before = sends();
  for (int i = 0; i < 10; ++i) {
    rig.exchange(rig.near);
    rig.world.run_for(50ms);
  }
  CHECK_EQ(sends() - before, 20);
  rig.world.run_for(5s);
  CHECK_FALSE(rig.world.step());
}

TEST_CASE("paths: a wrong MTU on every network is worked around") {
  for (const uint8_t count : {uint8_t{1}, uint8_t{2}, uint8_t{4}}) {
    PathRig rig(count);
    rig.connect();
    for (uint8_t network = 0; network < count; ++network) rig.set(network, {.has_small_mtu = true});
    CHECK_LE(rig.exchange(rig.near), count * move_ms_max);
    CHECK_EQ(rig.work(5s), 0);
  }
}

TEST_CASE("paths: a wrong MTU does not stop a new connection whose first message is large") {
  PathRig rig(1);
  rig.set(0, {.has_small_mtu = true});
  rig.near.sends_at_once = true;
  rig.connect();
  CHECK_LE(rig.settle(), move_ms_max);
  CHECK_EQ(rig.near.received, 1);
}

TEST_CASE("paths: with one network a lost packet does not wait for TCP's timer") {
  PathRig rig(1);
  rig.connect();
  rig.set(0, {.loss = 1});
  rig.near.send(MessageType::ping, 0);
  rig.world.run_for(1us);
  rig.set(0, {});
  CHECK_LE(rig.settle(), move_ms_max);
  CHECK_EQ(rig.moves(), 1);
  rig.work(2s);  // the lost packet arrives after all
  CHECK_EQ(rig.moves(), 2);
}

TEST_CASE("paths: a stopped peer and a long queue cause no move") {
  PathRig rig(2);
  rig.connect();
  for (PathEnd* stopped : {&rig.far, &rig.near}) {
    for (const auto time : {5ms, 30ms, 400ms, 2500ms}) {
      rig.near.send(MessageType::ping, 4096);
      rig.far.send(MessageType::ping, 4096);
      rig.world.run_for(10us);
      stopped->process.pause(time);
      rig.work(3s);
    }
  }
  // One send a millisecond, and no reply that could carry a receipt.
  rig.world.net().set_options({.tail_probability = 0, .bytes_per_second = 4e6});
  for (int i = 0; i < 200; ++i) {
    rig.near.send(MessageType::pong, 4000);
    rig.world.run_for(100us);
  }
  CHECK_GT(rig.settle(), 100);
  CHECK_EQ(rig.moves(), 0);
}

TEST_CASE("paths: the end of a process is noticed at once, also while a network is dead") {
  for (const bool near_ends : {true, false}) {
    PathRig rig(2);
    rig.connect();
    rig.set(0, PathRig::dead);
    rig.work(100ms);
    (near_ends ? rig.near : rig.far).process.kill(io::SimHost::Death::process);
    rig.world.run_for(1ms);
    CHECK(((near_ends ? rig.far : rig.near).end == Code::closed));
  }
}

TEST_CASE("paths: a connection starts while its preferred network is dead") {
  PathRig rig(2);
  rig.set(0, PathRig::dead);
  CHECK_LE(rig.connect() / 1ms, move_ms_max);
  CHECK_EQ(rig.network_in_use(), 1);
}

TEST_CASE("paths: the networks may fail in turn") {
  PathRig rig(2);
  rig.connect();
  for (uint8_t turn = 0; turn < 6; ++turn) {
    rig.set(turn % 2, PathRig::dead);
    rig.set(1 - turn % 2, {});
    CHECK_LE(rig.exchange(turn < 3 ? rig.near : rig.far), turn < 3 ? 150 : 2500);
    rig.work(700ms * turn);
  }
}

TEST_CASE("paths: a network that flaps, loses packets or is slow is left alone") {
  PathRig rig(2);
  rig.connect();
  SUBCASE("flaps") {
    for (int i = 0; i < 20; ++i) {
      rig.set(0, PathRig::dead);
      CHECK_LE(rig.work(300ms), move_ms_max);
      rig.set(0, {});
      rig.work(2700ms);
    }
    CHECK_LE(rig.moves(), 12);
  }
  SUBCASE("loses") {
    rig.set(0, {.loss = 0.01});
    CHECK_LE(rig.work(60s), move_ms_max);
    CHECK_LE(rig.moves(), 12);
  }
  SUBCASE("is slow") {
    rig.set(0, {.delay = 3ms});
    rig.work(10s);
    CHECK_EQ(rig.work(10s), 0);
    CHECK_EQ(rig.moves(), 1);
  }
}

TEST_CASE("paths: changed block data moves the connection, whichever end finds it") {
  for (const bool near_finds : {true, false}) {
    PathRig rig(2);
    rig.connect();
    rig.work(10ms);
    (near_finds ? rig.near : rig.far).connection->distrust();
    rig.world.run_for(1ms);
    CHECK_EQ(rig.network_in_use(), 1);
  }
}

TEST_CASE("paths: a drained network carries traffic only when no other one works") {
  PathRig rig(2);
  rig.connect();
  rig.book.drained_networks = 1;
  rig.tell_addresses();
  rig.world.run_for(1ms);
  CHECK_EQ(rig.network_in_use(), 1);
  rig.set(1, PathRig::dead);
  CHECK_LE(rig.work(1s), move_ms_max);
}

TEST_CASE("paths: the only address of either end changes without a pause") {
  PathRig rig(1);
  rig.connect();
  for (const NodeId node : {NodeId{1}, NodeId{3}}) {
    // The move is slower than the end of the old path would be.
    rig.world.net().add_interface(ip_of(node, 0), 1, ip_of(node, 9));
    rig.world.net().set_interface(ip_of(node, 0), 1, {.delay = 100us});
    rig.book.nodes[node] = {ip_of(node, 9)};
    rig.tell_addresses();
    CHECK_EQ(rig.work(1s), 0);
    rig.world.net().release_address(ip_of(node, 0));
    CHECK_EQ(rig.work(1s), 0);
  }
  CHECK_EQ(rig.world.net().connection_count(), 2);
}

TEST_CASE("paths: beacons name the fault of a network, and its end") {
  const std::pair<io::SimInterfaceFault, std::string> faults[] = {
      {PathRig::dead, "down "},          {{.is_mute = true}, "down "},
      {{.has_small_mtu = true}, "mtu "}, {{.loss = 0.01}, "loss "},
      {{.delay = 5ms}, "slow "},         {{.delay = 50ms}, "slow "},
      {{.garbling = 0.1}, "damage "}};
  for (const auto& [fault, state] : faults) {
    for (const uint8_t network : {uint8_t{0}, uint8_t{1}}) {
      PathRig rig(2, ServiceKind::beacon);
      rig.connect();
      rig.world.run_for(2s);
      CHECK_EQ(rig.states(), "good good ");
      rig.set(network, fault);
      rig.world.run_for(8s);
      CHECK_EQ(rig.states(), network == 0 ? state + "good " : "good " + state);
      rig.set(network, {});
      rig.world.run_for(65s);
      CHECK_EQ(rig.states(), "good good ");
    }
  }
}

TEST_CASE("paths: beacons tell a link that flaps from a peer that stops") {
  PathRig rig(2, ServiceKind::beacon);
  rig.connect();
  rig.world.run_for(1s);
  for (const auto time : {300ms, 300ms, 300ms, 1200ms, 1900ms, 6000ms}) {
    rig.far.process.pause(time);
    CHECK_FALSE(rig.world.run_until([&rig] { return rig.states() != "good good "; }, time + 5s));
  }
  io::SimInterfaceFault outage = PathRig::dead;
  SUBCASE("packets are lost") {}
  SUBCASE("packets wait in the host") { outage = {.delay = 75ms}; }
  for (int i = 0; i < 5; ++i) {
    rig.set(1, outage);
    rig.world.run_for(300ms);
    rig.set(1, {});
    rig.world.run_for(1100ms);
  }
  CHECK_EQ(rig.states(), "good flaps ");
}

TEST_CASE("paths: another process at one of the peer's addresses gets no path") {
  PathRig rig(2, ServiceKind::beacon);
  io::Host& host = rig.world.add_host("copy", "10.0.7.7").host();
  rig.world.net().assign_address("10.0.7.7", ip_of(3, 1));
  Identity identity = rig.far.networks.self();
  ++identity.start_id;
  std::vector<std::unique_ptr<Connection>> accepted;
  const auto listener =
      host.net.listen({ip_of(3, 1), PathRig::port}, [&](std::unique_ptr<io::Socket> socket) {
        accepted.push_back(Connection::start(host, std::move(socket), {}, identity, true, {}));
      });
  rig.connect();
  rig.work(5s);
  CHECK_EQ(rig.states(), "good twice ");
}

TEST_CASE("paths: an address where a stranger answers is dialled last") {
  PathRig rig(2);
  io::Host& host = rig.world.add_host("stranger", "10.0.7.7").host();
  rig.world.net().assign_address("10.0.7.7", ip_of(3, 0));
  const auto listener =
      host.net.listen({ip_of(3, 0), PathRig::port}, [](const auto& /*socket*/) {});
  const auto attempt = rig.dial();
  rig.world.run_for(10ms);
  REQUIRE_EQ(rig.near.connection, nullptr);
  rig.connect();
  CHECK_EQ(rig.network_in_use(), 1);
}

// A dialling end that says what the test tells it to say.
struct HandPath final : Path::Owner {
  HandPath(PathRig& rig, uint64_t start_id, uint32_t number, const HandPath* first = nullptr) {
    io::Host& host = rig.near.process.host();
    Identity self = rig.near.networks.self();
    self.start_id = start_id;
    const auto attempt = host.net.connect({ip_of(3, 0), PathRig::port}, 1s, [&](auto socket) {
      path.emplace(host, *this, std::move(socket).value(),
                   std::make_shared<Trust>(host, ClusterKey(), self.service.node),
                   Handshake({}, self, false, host.random, number > 1), self.service);
      path->say(
          MessageType::path_join,
          encode(PathJoin{(first == nullptr ? this : first)->path->handshake().connection_number(),
                          number,
                          0,
                          {1, 2, 3}}));
    });
    rig.world.run_for(10ms);
  }
  void path_ready(Path& /*path*/) override {}
  void path_wants_frames(Path& /*path*/) override {}
  void path_received(Path& /*path*/, Message&& /*message*/, Receipt /*receipt*/) override {}
  void path_spoiled(Path& /*path*/, const Error& /*why*/) override {}
  void path_ended(Path& /*path*/, const Error& /*why*/) override { path.reset(); }

  std::optional<Path> path;
};

TEST_CASE("paths: only the same process can join a connection") {
  PathRig rig(1);
  const HandPath first(rig, 1, 1);
  const HandPath of_same_process(rig, 1, 2, &first);
  const HandPath of_other_process(rig, 2, 3, &first);
  CHECK(first.path.has_value());
  CHECK(of_same_process.path.has_value());
  CHECK_FALSE(of_other_process.path.has_value());
}

TEST_CASE("paths: a peer that breaks the rules loses its connection") {
  const std::pair<MessageType, std::vector<std::byte>> wrong[] = {
      {MessageType::ping, {}},  // without a move
      {MessageType::path_move, encode(PathMove{1, 1})},
      {MessageType::path_move, {}},
      {MessageType::path_join, encode(PathJoin{8, 1, 0, {}})},
      {MessageType::path_ask, encode(PathProgress{.taken = 1})},
      {MessageType::path_answer, encode(PathProgress{.asked_ns = INT64_MIN})}};
  for (const auto& [type, body] : wrong) {
    PathRig rig(1);
    const HandPath first(rig, 1, 1);
    HandPath second(rig, 1, 2, &first);
    second.path->say(type, body);
    rig.world.run_for(10ms);
    CHECK((rig.far.end == Code::invalid));
    CHECK_EQ(rig.far.received, 0);
  }
}

io::SimInterfaceFault any_fault(io::Random& random) {
  const io::SimInterfaceFault faults[] = {{},
                                          {},
                                          PathRig::dead,
                                          {.is_mute = true},
                                          {.is_deaf = true},
                                          {.has_small_mtu = true},
                                          {.loss = 0.2},
                                          {.garbling = 0.2},
                                          {.delay = 15ms}};
  return faults[random.below(std::size(faults))];
}

TEST_CASE(
    "paths: under random faults of all networks but one, each message arrives once, in order and "
    "soon") {
  for (uint64_t seed = 1; seed <= 150; ++seed) {
    CAPTURE(seed);
    const auto count = static_cast<uint8_t>(2 + seed % 3);
    PathRig rig(count, seed % 5 == 0 ? ServiceKind::beacon : ServiceKind::server, seed);
    rig.connect();
    io::Random& random = rig.world.random();
    const bool is_buggy = seed % 2 == 0;  // then sends are late by up to 300 ms
    rig.world.set_buggify(is_buggy);
    const uint64_t spared = random.below(count);
    for (int step = 0; step < 300; ++step) {
      PathEnd& end = random.below(2) == 0 ? rig.near : rig.far;
      end.reply_bytes = random.below(2) * 4096;
      end.send(random.below(3) == 0 ? MessageType::pong : MessageType::ping,
               random.below(3) * 3000);
      rig.world.run_for(std::chrono::microseconds(random.below(100)));
      if (random.below(10) == 0)
        rig.set(static_cast<uint8_t>((spared + 1 + random.below(count - 1)) % count),
                any_fault(random));
      if (random.below(5) != 0) continue;
      REQUIRE_LE(rig.settle(), is_buggy ? 3000 : 100);
      rig.world.run_for(std::chrono::milliseconds(random.below(500)));
    }
    rig.settle();
    if (seed % 5 == 0) continue;

    // No socket is left over.
    rig.world.set_buggify(false);
    for (uint8_t network = 0; network < count; ++network) rig.set(network, {});
    rig.world.run_for(150s);
    CHECK_EQ(rig.world.net().connection_count(), count);
  }
}

}  // namespace
}  // namespace sp::wire::test
