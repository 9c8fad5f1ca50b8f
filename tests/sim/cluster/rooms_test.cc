// Two rooms with a witness: what the loss of one costs, who goes on after a cut, and how often a
// request crosses the link. Times are simulated.
#include <doctest/doctest.h>

#include "sim/actor/caller.h"
#include "sim/drill/room_drill.h"
#include "sim/workload/visitor.h"
#include "stage.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

// Nodes 1, 3 and 7 are in the east, 2, 4 and 6 in the west. Nodes 6 and 7 have a client each.
ClusterSetup in_two_rooms() {
  ClusterSetup setup = one_volume();
  setup.storage_nodes = 4;
  setup.rooms = setup.witness = true;
  setup.copies = 4;
  setup.volumes = setup.management = 2;
  setup.room_round_trip = 2ms;
  setup.witness_round_trip = 20ms;
  setup.work.reads = setup.work.discards = 0;
  setup.work.stride = 1024;
  return setup;
}

struct TwoRooms {
  explicit TwoRooms(uint64_t seed, const ClusterSetup& setup = in_two_rooms())
      : cluster(seed, setup), drill(cluster, seed, advance) {
    REQUIRE_EQ(cluster.start(), "");
  }
  static std::string text_of(const Status& status) {
    return status.ok() ? "" : status.error().message();
  }
  void elect(const std::string& room) {
    while (cluster.leader() == nullptr || cluster.leader()->room != room) {
      if (Cluster::Node* const leader = cluster.leader())
        cluster.end_beacon(*leader, Cluster::Death::process);
      run(cluster, 2s);
      REQUIRE_EQ(text_of(drill.settle()), "");
    }
    run(cluster, 1s);
  }
  io::Duration pause_after(RoomDrill::Blow blow) {
    const Result<io::Duration> pause = drill.strike(blow);
    REQUIRE_EQ(pause.ok() ? "" : pause.error().message(), "");
    return *pause;
  }

  Advance advance = [this](const std::function<bool()>& reached, io::Duration limit) {
    for (const io::Instant until = cluster.world.now() + limit; cluster.world.now() < until;) {
      if (reached()) return true;
      run(cluster, 2ms);
    }
    return reached();
  };
  Cluster cluster;
  RoomDrill drill;
};

TEST_CASE("rooms: the loss of one pauses writes for at most 2 s, also if the leader is there") {
  for (const RoomDrill::Blow blow : {RoomDrill::Blow::east_lost, RoomDrill::Blow::west_lost}) {
    for (uint64_t seed = 1; seed <= 3; ++seed) {
      CAPTURE(seed);
      TwoRooms rooms(seed);
      run(rooms.cluster, 1s);
      const io::Duration pause = rooms.pause_after(blow);
      CHECK_GT(pause / 1ms, 500);
      CHECK_LE(pause / 1ms, 2000);
    }
  }
}

TEST_CASE("rooms: after a cut the first one goes on, unless only the second has complete copies") {
  TwoRooms rooms(1);
  rooms.elect("west");
  rooms.pause_after(RoomDrill::Blow::cut);
  CHECK_EQ(rooms.drill.serving_room(), "east");
  REQUIRE_EQ(TwoRooms::text_of(rooms.drill.settle()), "");
  rooms.pause_after(RoomDrill::Blow::east_lost);
  rooms.drill.mend();
  rooms.pause_after(RoomDrill::Blow::cut);
  CHECK_EQ(rooms.drill.serving_room(), "west");
  CHECK_EQ(TwoRooms::text_of(rooms.drill.check_rest()), "");
}

TEST_CASE("rooms: a cut while a server of the first one starts is settled within 3 s") {
  ClusterSetup setup = in_two_rooms();
  setup.witness_round_trip = 90ms;
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    CAPTURE(seed);
    TwoRooms rooms(seed, setup);
    rooms.elect("west");
    rooms.pause_after(RoomDrill::Blow::east_lost);
    rooms.cluster.start_node(rooms.cluster.node(1));
    REQUIRE(rooms.advance([&rooms] { return rooms.drill.serving_room().empty(); }, 60s));
    rooms.drill.mend();
    CHECK_LE(rooms.pause_after(RoomDrill::Blow::cut) / 1ms, 3000);
  }
}

TEST_CASE("rooms: the first one takes the lead back when all has been well for a minute") {
  ClusterSetup setup = in_two_rooms();
  setup.work.think_mean = 1s;
  TwoRooms rooms(1, setup);
  rooms.elect("west");
  const auto leads_in_east = [&cluster = rooms.cluster] {
    return cluster.leader() != nullptr && cluster.leader()->room == "east";
  };
  CHECK_FALSE(rooms.cluster.world.run_until(leads_in_east, 50s));
  CHECK(rooms.cluster.world.run_until(leads_in_east, 20s));
}

TEST_CASE("rooms: a small write crosses the link once, and a read of settled blocks never") {
  ClusterSetup setup = in_two_rooms();
  setup.shortcuts = Shortcuts();
  Cluster cluster(1, setup);
  REQUIRE_EQ(cluster.start(), "");
  const Advance advance = [&cluster](const std::function<bool()>& reached, io::Duration limit) {
    return cluster.world.run_until(reached, limit);
  };
  Caller caller(cluster, "test", advance);
  REQUIRE(caller.post("VolumeCreate", R"({"name":"v","template":"work","size":67108864})").ok());
  Visitor visitor(cluster, 0, advance);
  REQUIRE(visitor.attach("v", map::Rights::read_write).ok());
  // The second slowest of one request to each object, because drives have rare slow requests.
  const auto time_us = [&](const std::function<bool(uint64_t block)>& request) {
    std::vector<int64_t> times;
    for (uint64_t block = 0; block < 16384; block += limits::blocks_per_object) {
      const io::Instant begun = cluster.world.now();
      REQUIRE(request(block));
      times.push_back((cluster.world.now() - begun) / 1us);
    }
    std::ranges::sort(times);
    return times[times.size() - 2];
  };
  const auto write = [&visitor](uint64_t block) { return visitor.write(block, 1).ok(); };
  const auto read = [&visitor](uint64_t block) { return visitor.read(block).ok(); };
  CHECK_GT(time_us(write), 4000);  // the first ones go through the primary
  time_us(write);
  const int64_t write_us = time_us(write);
  CHECK_GT(write_us, 2000);
  CHECK_LT(write_us, 3000);
  cluster.world.run_for(1s);
  time_us(read);
  CHECK_LT(time_us(read), 1000);
}

}  // namespace
}  // namespace sp::sim
