// A client that cannot reach one of the servers, though all others can.
#include <doctest/doctest.h>

#include "access/client/servers.h"
#include "rig.h"

namespace sp::sim {
namespace {

struct Cut : Rig {
  Cut() : Rig(quiet()) {
    primary = &servers[0];  // of the only set
    for (uint64_t block = 0; block < 64; ++block) REQUIRE(write(block, 100 + block).ok());
  }
  // A direction, as a firewall rule or a bad cable has it.
  void link(bool there, bool back) {
    world.net().set_link(clients[0].host->ip(), primary->ip, there);
    world.net().set_link(primary->ip, clients[0].host->ip(), back);
  }
  io::Duration time_of(const std::function<void()>& work) {
    const io::Instant before = world.now();
    work();
    return world.now() - before;
  }
  ServerProcess* primary = nullptr;
};

TEST_CASE("a client that cannot reach the primary goes by another server, within two seconds") {
  Cut rig;
  SUBCASE("both ways") { rig.link(false, false); }
  SUBCASE("what it sends is lost") { rig.link(false, true); }
  SUBCASE("what it is sent is lost") { rig.link(true, false); }
  CHECK_LE(rig.time_of([&] { REQUIRE(rig.write(3, 33).ok()); }), seconds(2));
  // From now on as ever.
  CHECK_LE(rig.time_of([&] {
    for (uint64_t block = 0; block < 64; ++block) REQUIRE(rig.write(block, 200 + block).ok());
    for (uint64_t block = 0; block < 64; ++block) CHECK_EQ(*rig.read(block), 200 + block);
  }),
           seconds(1));
  const std::vector<ServiceId> named{rig.primary->id};
  CHECK(rig.clients[0].servers->unreachable() == named);
  // Nobody else had to do with it: the sets are as they were.
  CHECK_EQ(rig.sum(&serve::Counters::evictions), 0);
  CHECK_EQ(rig.sum(&serve::Counters::activations), 1);

  rig.link(true, true);
  REQUIRE(rig.world.run_until([&] { return rig.clients[0].servers->unreachable().empty(); },
                              2 * limits::direct_pause_max));
  CHECK_LE(rig.time_of([&] { CHECK_EQ(*rig.read(3), 203); }), milliseconds(200));
  rig.same_copies();
}

TEST_CASE("a large write and its reading go round as well") {
  Cut rig;
  rig.link(false, false);
  constexpr size_t size = 4u << 20;
  Buffer data = Buffer::allocate(size), again = Buffer::zeroed(size);
  for (size_t block = 0; block < size / limits::block_bytes; ++block)
    encode_stamp(data.mutable_bytes().subspan(block * limits::block_bytes, limits::block_bytes),
                 {rig.clients[0].volume_id, block}, 1000 + block);
  for (int round = 0; round < 4; ++round) {
    Status outcome;
    bool done = false;
    const auto ended = [&](Status status) { outcome = std::move(status), done = true; };
    rig.clients[0].volume->write(0, data.bytes(), ended);
    REQUIRE(rig.end_of(outcome, done).ok());
    done = false;
    rig.clients[0].volume->read(0, again.mutable_bytes(), ended);
    REQUIRE(rig.end_of(outcome, done).ok());
    REQUIRE(std::memcmp(data.data(), again.data(), size) == 0);
  }
  rig.same_copies();
}

TEST_CASE("a server on the way that falls silent for this client alone is left for another") {
  Cut rig;
  const auto reach = [&rig](size_t server, bool up) {
    rig.world.net().set_link(rig.clients[0].host->ip(), rig.servers[server].ip, up);
    rig.world.net().set_link(rig.servers[server].ip, rig.clients[0].host->ip(), up);
  };
  reach(0, false);
  reach(2, false);
  REQUIRE(rig.write(3, 33).ok());  // by the only one that it reaches
  rig.world.run_for(seconds(2));
  reach(1, false);
  reach(2, true);
  CHECK_LE(rig.time_of([&] { REQUIRE(rig.write(3, 34).ok()); }), seconds(6));
}

TEST_CASE("the server on the way may die, too") {
  Cut rig;
  rig.link(false, false);
  REQUIRE(rig.write(3, 33).ok());
  // One of the two others carries the requests.
  for (size_t server = 1; server < 3; ++server) {
    rig.end_server(rig.servers[server], Death::process);
    CHECK_LE(rig.time_of([&] { REQUIRE(rig.write(3, 300 + server).ok()); }), seconds(3));
    rig.heal();
  }
  CHECK_EQ(*rig.read(3), 302);
  rig.same_copies();
}

TEST_CASE("a client that knew no other server finds one") {
  Rig rig(quiet());
  rig.world.net().set_link(rig.clients[0].host->ip(), rig.servers[0].ip, false);
  const io::Instant before = rig.world.now();
  REQUIRE(rig.write(3, 33).ok());
  CHECK_LE(rig.world.now() - before, seconds(2));
}

}  // namespace
}  // namespace sp::sim
