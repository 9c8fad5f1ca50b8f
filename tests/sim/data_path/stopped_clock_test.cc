// The primary runs in a virtual machine that is paused, together with a client.
#include "direct_rig.h"
#include "platform/base/client_id.h"

namespace sp::sim {
namespace {

// The second client shares the volume, and misses what happens during the pause.
struct PausedRig : DirectRig {
  static ClusterOptions with_two_clients() {
    ClusterOptions options = direct();
    options.clients = 2;
    return options;
  }
  PausedRig() : DirectRig(with_two_clients()) { add_reader(); }

  void write_during_pause(uint64_t at) {
    // This ends the grant. Else the primary would end it after the pause, and hold reads meanwhile.
    finish(begin_write(old_stamp, 1));
    world.run_for(seconds(1));
    const io::Instant end = world.now() + seconds(5);
    set_reachable(false);
    for (io::SimHost* host : {servers[primary].host, clients[1].host})
      host->pause_with_clock(end - world.now());
    REQUIRE(write(at, 2).ok());
    REQUIRE(world.now() < end);
    world.run_for(end - world.now() + milliseconds(1));
    REQUIRE(all_hold_leases());
  }
  void rejoin() { set_reachable(true); }
  // The copies would tell the primary of its successor, and the first client of its write.
  void set_reachable(bool reachable) {
    control.set_reachable(servers[primary].id, reachable);
    control.set_reachable(service_of_client(clients[1].id), reachable);
    for (const size_t copy : {second, third})
      world.net().set_link(servers[copy].ip, servers[primary].ip, reachable);
    world.net().set_link(client_ip(), servers[primary].ip, reachable);
  }
  io::Duration time_of_read(size_t client) {
    const io::Instant begun = world.now();
    REQUIRE(read(block, client).ok());
    return world.now() - begun;
  }
};

TEST_CASE_FIXTURE(PausedRig, "stopped clock: a reader gets what was written during the pause") {
  write_during_pause(block);
  const Request& reading = begin_read(1);
  rejoin();
  finish(reading);
  CHECK_EQ(decode_stamp(reading.data.bytes(), {source, block}), 2);
}

TEST_CASE_FIXTURE(PausedRig, "stopped clock: a discard removes what was written during the pause") {
  constexpr uint64_t unwritten = 2000;  // in an object of its own
  write_during_pause(unwritten);
  std::optional<Status> outcome;
  clients[1].volume->discard(unwritten * limits::block_bytes, limits::block_bytes,
                             [&outcome](Status status) { outcome = std::move(status); });
  world.run_for(milliseconds(30));
  rejoin();
  REQUIRE(world.run_until([&] { return outcome.has_value(); }, seconds(30)));
  REQUIRE(outcome->ok());
  CHECK_EQ(content(unwritten), 0);
}

TEST_CASE_FIXTURE(PausedRig, "stopped clock: the copies vouch for a read, or else the beacons") {
  for (int i = 0; i < 20; ++i) CHECK(time_of_read(1) < milliseconds(20));
  hide_orders_from({third});
  for (int i = 0; i < 3; ++i) CHECK(time_of_read(1) < io::Duration(limits::lease_length));
}

}  // namespace
}  // namespace sp::sim
