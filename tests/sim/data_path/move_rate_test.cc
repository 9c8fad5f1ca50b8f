// The rate of moves: it holds for copies of sets that lack none, and never for a rebuild.
#include "coding_rig.h"
#include "storage/server/server_impl.h"

namespace sp::sim {
namespace {

// Two sets with 3 MiB each, on the disks 1, 2, 3 and 1, 2, 4. Server 1 leads both, and has one
// place for recoveries.
struct MoveRig : Rig {
  static ClusterOptions one_place() {
    ClusterOptions options = quiet(5);
    options.sets = 2;
    options.serve.recoveries = 1;
    return options;
  }
  MoveRig() : Rig(one_place()) {
    control.retarget({group, 0}, {1, 2, 3});
    control.retarget({group, 1}, {1, 2, 4});
    heal();
    for (uint64_t object = 0; object < 2; ++object)
      for (uint64_t block = 0; block < 768; ++block)
        REQUIRE(write(object * limits::blocks_per_object + block, ++last_stamp).ok());
  }
  void set_rate(uint64_t bytes_per_second) {
    REQUIRE(control.agree(map::SetHealing{.move_bytes_per_second = bytes_per_second}).ok());
    world.run_for(milliseconds(500));
  }
  bool acts(uint16_t set, DiskId disk) const {
    return std::ranges::count(control.map().sets.at({group, set}).acting, disk) > 0;
  }
  // Until disk 5 has a complete copy of the set.
  double seconds_to_fill(uint16_t set) {
    const io::Instant began = world.now();
    control.retarget({group, set}, {1, 2, 5});
    REQUIRE(world.run_until([&] { return acts(set, 5); }, seconds(120)));
    return std::chrono::duration<double>(world.now() - began).count();
  }
};

TEST_CASE("move rate: a set that lacks no copy moves at that rate") {
  MoveRig rig;
  CHECK(rig.seconds_to_fill(0) < 1);
  rig.set_rate(1 << 20);
  const double paced = rig.seconds_to_fill(1);
  CHECK(paced > 2.7);
  CHECK(paced < 3.7);
  rig.heal();
  rig.same_copies();
}

TEST_CASE("move rate: a column waits for the rate when it moves, and not when it is rebuilt") {
  for (const bool is_lost : {false, true}) {
    CodingRig rig;
    rig.fill();
    rig.code();
    rig.agree(map::SetHealing{.move_bytes_per_second = 1 << 20});
    if (is_lost) rig.kill(CodingRig::p);
    rig.world.run_for(seconds(2));
    for (ServerProcess& process : rig.servers) {
      if (!process.up) continue;
      const upkeep::Coder& coder = static_cast<server::ServerImpl&>(*process.server).coder();
      const_cast<upkeep::Coder&>(coder).pace().moves.charge(5 << 20);  // as by other moves
    }
    const io::Instant began = rig.world.now();
    const DiskId leaving = rig.parts[CodingRig::p];
    rig.agree(map::CareForDisk{.disk = leaving, .drain = map::Drain::on});
    rig.until([&] { return rig.band().columns[CodingRig::p] != leaving; });
    CHECK((rig.world.now() - began < seconds(4)) == is_lost);
  }
}

TEST_CASE("move rate: a rebuild waits neither for the rate nor for the place of a move") {
  MoveRig rig;
  rig.set_rate(1 << 20);
  rig.end_server(rig.servers[3], Death::process);
  REQUIRE(rig.world.run_until([&] { return !rig.acts(1, 4); }, seconds(10)));
  rig.control.retarget({rig.group, 0}, {1, 2, 5});
  rig.world.run_for(milliseconds(300));
  CHECK(rig.seconds_to_fill(1) < 1);
  CHECK_FALSE(rig.acts(0, 5));
}

TEST_CASE("a set whose writes wait is rebuilt before the other rebuilds have ended") {
  MoveRig rig;
  uint32_t& taken = static_cast<server::ServerImpl&>(*rig.servers[0].server).context().recoveries;
  ++taken;  // as by a rebuild that takes hours
  rig.end_server(rig.servers[1], Death::process);
  rig.end_server(rig.servers[3], Death::process);
  REQUIRE(rig.world.run_until([&] { return !rig.acts(1, 2) && !rig.acts(1, 4); }, seconds(10)));
  rig.control.retarget({rig.group, 0}, {1, 3, 5});
  CHECK(rig.seconds_to_fill(1) < 1);
  rig.world.run_for(seconds(2));
  CHECK_FALSE(rig.acts(0, 5));
  --taken;
}

TEST_CASE("move rate: a long wait for the rate is not taken for a copy that does not answer") {
  MoveRig rig;
  rig.set_rate(1);
  const uint64_t before = rig.sum(&serve::Counters::bytes_recovered);
  rig.control.retarget({rig.group, 0}, {1, 2, 5});
  rig.world.run_for(limits::copy_timeout * 15);
  rig.set_rate(0);
  rig.heal();
  CHECK_EQ(rig.sum(&serve::Counters::bytes_recovered) - before, 3 << 20);
}

}  // namespace
}  // namespace sp::sim
